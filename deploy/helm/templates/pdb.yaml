{{- range $role := list "data" "edge" }}
{{- if and $.Values.podDisruptionBudget.enabled (get $.Values $role).replicas }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "statuswire.metadata" (list $ (printf "-%s" $role)) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "statuswire.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
{{- end }}
{{- end }}
