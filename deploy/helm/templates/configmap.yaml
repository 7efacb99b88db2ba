apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "statuswire.metadata" (list . "") | nindent 2 }}
data:
  {{- include "statuswire.config" . | nindent 2 }}
