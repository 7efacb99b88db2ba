{{- with .Values.ingress }}
{{- if .enabled }}
{{- $timeout := int .timeoutSeconds | toString }}
{{- /* An NDJSON request is published as it arrives, and has no size limit. */}}
{{- $nginx := dict "proxy-read-timeout" $timeout "proxy-send-timeout" $timeout "proxy-buffering" "off" "proxy-request-buffering" "off" "proxy-http-version" "1.1" "proxy-body-size" "0" "backend-protocol" (ternary "HTTP" "HTTPS" (empty $.Values.tls.secretName)) }}
{{- /* HAProxy's tunnel timeout covers only WebSockets. */}}
{{- $annotations := dict "haproxy.org/timeout-tunnel" (printf "%ss" $timeout) "haproxy.org/timeout-server" (printf "%ss" $timeout) }}
{{- if $.Values.tls.secretName }}{{ $_ := set $annotations "haproxy.org/server-ssl" "true" }}{{ end }}
{{- range $key, $value := $nginx }}{{ $_ := set $annotations (printf "nginx.ingress.kubernetes.io/%s" $key) $value }}{{ end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "statuswire.metadata" (list $ "") | nindent 2 }}
  annotations:
    {{- mergeOverwrite $annotations (default dict .annotations) | toYaml | nindent 4 }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if .tlsSecretName }}
  tls:
    - { hosts: [{{ quote .host }}], secretName: {{ quote .tlsSecretName }} }
  {{- end }}
  rules:
    - host: {{ quote .host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ include "statuswire.name" $ }}
                port: { name: http }
{{- end }}
{{- end }}
