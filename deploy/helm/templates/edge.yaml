{{- if .Values.edge.replicas }}
{{- if eq (int .Values.data.replicas) 1 }}{{ fail "edge nodes need a cluster: set data.replicas to 3" }}{{ end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "statuswire.metadata" (list . "-edge") | nindent 2 }}
spec:
  {{- include "statuswire.pods" (list . "edge") | nindent 2 }}
{{- end }}
