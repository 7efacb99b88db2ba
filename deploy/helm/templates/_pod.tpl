{{/* The selector and pod template of a workload. Takes the root context and "data" or "edge". */}}
{{- define "statuswire.pods" -}}
{{- $role := last . -}}
{{- $ := first . -}}
{{- $v := $.Values -}}
{{- $name := include "statuswire.name" $ -}}
{{- $selector := printf "%s\napp.kubernetes.io/component: %s" (include "statuswire.selector" $) $role -}}
{{- $files := include "statuswire.config" $ | fromYaml -}}
{{- $tag := default $.Chart.AppVersion $v.image.tag -}}
{{- $secrets := append (default list $v.secretMounts) $v.tls.secretName | compact | uniq -}}
replicas: {{ (get $v $role).replicas }}
selector:
  matchLabels:
    {{- $selector | nindent 4 }}
template:
  metadata:
    labels:
      {{- $selector | nindent 6 }}
      {{- range $key, $value := $v.podLabels }}
      {{- if hasKey (fromYaml $selector) $key }}{{ fail (printf "podLabels must not set %s: the chart selects its pods by it" $key) }}{{ end }}
      {{ quote $key }}: {{ quote $value }}
      {{- end }}
    annotations:
      checksum/config: {{ pick $files "statuswire.conf" (printf "nats-%s.conf" $role) | toJson | sha256sum | quote }}
      {{- with $v.podAnnotations }}{{ toYaml . | nindent 6 }}{{ end }}
  spec:
    {{- with include "statuswire.serviceAccount" $ }}
    serviceAccountName: {{ quote . }}
    {{- end }}
    automountServiceAccountToken: {{ default false ($v.serviceAccount).automount }}
    enableServiceLinks: false
    # The server's longest shutdown, the preStop delay, and three seconds to spare.
    terminationGracePeriodSeconds: {{ add (mul 2 $v.shutdown.drainSeconds) (max 2 $v.shutdown.closeSpreadSeconds) 5 3 }}
    securityContext:
      {{- $restricted := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
      {{- mergeOverwrite $restricted (default dict $v.podSecurityContext) | toYaml | nindent 6 }}
    {{- with $v.image.pullSecrets }}
    imagePullSecrets:
      {{- range . }}
      - name: {{ quote . }}
      {{- end }}
    {{- end }}
    {{- with $v.nodeSelector }}
    nodeSelector: {{ toJson . }}
    {{- end }}
    {{- with $v.tolerations }}
    tolerations: {{ toJson . }}
    {{- end }}
    {{- with $v.priorityClassName }}
    priorityClassName: {{ quote . }}
    {{- end }}
    {{- with $v.topologySpreadConstraints }}
    topologySpreadConstraints:
      {{- range . }}
      - {{ set (deepCopy .) "labelSelector" (dig "labelSelector" (dict "matchLabels" (fromYaml $selector)) .) | toJson }}
      {{- end }}
    {{- end }}
    affinity:
      {{- if $v.affinity }}{{ toYaml $v.affinity | nindent 6 }}{{ else }}
      podAntiAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- $selector | nindent 18 }}
      {{- end }}
    containers:
      - name: statuswire
        image: {{ printf "%s%s%s" $v.image.repository (ternary "@" ":" (hasPrefix "sha256:" $tag)) $tag | quote }}
        imagePullPolicy: {{ $v.image.pullPolicy }}
        args: [serve]
        env:
          - { name: STATUSWIRE_CONFIG, value: /etc/statuswire/config/statuswire.conf }
          - { name: STATUSWIRE_NATS, value: /etc/statuswire/config/nats-{{ $role }}.conf }
          - { name: STATUSWIRE_KEYS, value: /etc/statuswire/keys }
          - { name: STATUSWIRE_DATA, value: /var/lib/statuswire }
          - { name: STATUSWIRE_LOG_FORMAT, value: {{ $v.log.format }} }
          - { name: STATUSWIRE_LOG_LEVEL, value: {{ $v.log.level }} }
          - { name: HOSTNAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
          {{- with $v.env }}{{ toYaml . | nindent 10 }}{{ end }}
        {{- with $v.envFrom }}
        envFrom: {{ toJson . }}
        {{- end }}
        ports:
          - { name: http, containerPort: 8080 }
          - { name: admin, containerPort: 8081 }
          - { name: nats, containerPort: 4222 }
          - { name: cluster, containerPort: 6222 }
          - { name: metrics, containerPort: 9464 }
        startupProbe:
          {{ include "statuswire.probe" (list $ "healthz") }}
          periodSeconds: 2
          timeoutSeconds: 5
          failureThreshold: 150
        livenessProbe:
          {{ include "statuswire.probe" (list $ "healthz") }}
          timeoutSeconds: 5
        readinessProbe:
          {{ include "statuswire.probe" (list $ "readyz") }}
          periodSeconds: 3
          timeoutSeconds: 3
        {{- if semverCompare ">=1.30-0" $.Capabilities.KubeVersion.Version }}
        # Lets load balancers drop the pod before it rejects connections.
        lifecycle:
          preStop:
            sleep: { seconds: 5 }
        {{- end }}
        resources: {{ include "statuswire.resources" (get $v $role) }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: { drop: [ALL] }
        volumeMounts:
          - { name: data, mountPath: /var/lib/statuswire }
          - { name: config, mountPath: /etc/statuswire/config, readOnly: true }
          - { name: keys, mountPath: /etc/statuswire/keys, readOnly: true }
          {{- range $i, $secret := $secrets }}
          - { name: secret-{{ $i }}, mountPath: /etc/statuswire/secrets/{{ $secret }}, readOnly: true }
          {{- end }}
          {{- with $v.extraVolumeMounts }}{{ toYaml . | nindent 10 }}{{ end }}
    # 288 is mode 0440: the server rejects world-readable secrets.
    volumes:
      - name: config
        configMap: { name: {{ $name }}, defaultMode: 288 }
      - name: keys
        secret: { secretName: {{ default (printf "%s-keys" $name) $v.keys.existingSecret | quote }}, defaultMode: 288 }
      {{- range $i, $secret := $secrets }}
      - name: secret-{{ $i }}
        secret: { secretName: {{ quote $secret }}, defaultMode: 288 }
      {{- end }}
      {{- with $v.extraVolumes }}{{ toYaml . | nindent 6 }}{{ end }}
      {{- if eq $role "edge" }}
      - name: data
        emptyDir: {}
      {{- end }}
{{- end }}
