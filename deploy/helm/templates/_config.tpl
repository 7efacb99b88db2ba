{{/* A value that holds a file's text, without a byte order mark or carriage returns. It may be null. */}}
{{- define "statuswire.text" -}}
{{ default "" . | trimPrefix "\ufeff" | replace "\r\n" "\n" | replace "\r" "\n" }}
{{- end }}

{{/* The built-in page's origin behind the Ingress, unless config lists the origins itself. The
server cannot tell that this origin is its own if it does not trust the ingress controller. */}}
{{- define "statuswire.ingressOrigin" -}}
{{- if and .Values.ingress.enabled (not (contains "*" .Values.ingress.host)) (not (regexMatch "(?mi)^[^#\\n]*\\ballowed_origins\\b" (default "" .Values.config))) -}}
https://{{ .Values.ingress.host }}
{{- end -}}
{{- end }}

{{/* The configuration files, as the data of a ConfigMap. */}}
{{- define "statuswire.config" -}}
{{- $name := include "statuswire.name" . -}}
{{- $config := include "statuswire.text" .Values.config -}}
{{- $natsConfig := include "statuswire.text" .Values.natsConfig -}}
{{- with regexFind "(?mi)^(http|admin_http|metrics|tls|shutdown)\\b" $config -}}
{{ fail (printf "config must not set %s: the chart sets it (see values.yaml)" .) }}
{{- end -}}
{{- with regexFind "(?mi)^(server_name|listen|cluster)\\b" $natsConfig -}}
{{ fail (printf "natsConfig must not set %s: the chart sets it (see values.yaml)" .) }}
{{- end -}}
statuswire.conf: |
  http: "0.0.0.0:8080"
  admin_http: "0.0.0.0:8081"
  metrics: "0.0.0.0:9464"
  trusted_proxies: {{ default list .Values.trustedProxies | toJson }}
  shutdown { drain: "{{ .Values.shutdown.drainSeconds }}s", close_spread: "{{ .Values.shutdown.closeSpreadSeconds }}s" }
  {{- with .Values.tls.secretName }}
  tls { cert_file: "/etc/statuswire/secrets/{{ . }}/tls.crt", key_file: "/etc/statuswire/secrets/{{ . }}/tls.key" }
  {{- end }}
  {{- with include "statuswire.ingressOrigin" . }}
  allowed_origins: [{{ quote . }}]
  {{- end }}
  {{- $config | nindent 2 }}
{{- range $role := list "data" "edge" }}
{{- if (get $.Values $role).replicas }}
nats-{{ $role }}.conf: |
  listen: "0.0.0.0:4222"
  {{- if gt (int $.Values.data.replicas) 1 }}
  server_name: $HOSTNAME
  cluster {
    name: "{{ $name }}"
    listen: "0.0.0.0:6222"
    routes: [
      {{- range until (int $.Values.data.replicas) }}
      "nats://{{ $name }}-{{ . }}.{{ $name }}-headless.{{ $.Release.Namespace }}.svc:6222"
      {{- end }}
    ]
    {{- include "statuswire.text" $.Values.clusterConfig | nindent 4 }}
  }
  {{- end }}
  {{- $natsConfig | nindent 2 }}
  {{- if eq $role "edge" }}
  jetstream: disabled
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
