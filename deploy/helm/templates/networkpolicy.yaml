{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "statuswire.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "statuswire.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 8080 }]
    - ports: [{ port: 6222 }]
      from:
        - podSelector:
            matchLabels:
              {{- include "statuswire.selector" . | nindent 14 }}
    {{- /* A rule with an empty from would admit everybody. */}}
    {{- range $value, $port := dict "adminFrom" 8081 "natsFrom" 4222 "metricsFrom" 9464 }}
    {{- with get $.Values.networkPolicy $value }}
    - ports: [{ port: {{ $port }} }]
      from: {{ toJson . }}
    {{- end }}
    {{- end }}
{{- end }}
