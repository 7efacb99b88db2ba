{{- $name := include "statuswire.name" . }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "metadata" "annotations" "statuswire/data-nodes" "" }}
{{- if and $installed (ne $installed (toString .Values.data.replicas)) }}
{{- fail (printf "data.replicas is %s and cannot be changed: back up, install a new release with the same keys, and restore" $installed) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "statuswire.metadata" (list . "") | nindent 2 }}
  annotations:
    statuswire/data-nodes: {{ quote .Values.data.replicas }}
spec:
  serviceName: {{ $name }}-headless
  # The first start needs all nodes.
  podManagementPolicy: Parallel
  {{- include "statuswire.pods" (list . "data") | nindent 2 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.data.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.data.storage }} }
