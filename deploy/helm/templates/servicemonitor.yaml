{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "statuswire.metadata" (list . "") | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "statuswire.selector" . | nindent 6 }}
      app.kubernetes.io/component: internal
  endpoints:
    - { port: metrics, interval: {{ quote .Values.serviceMonitor.interval }} }
{{- end }}
