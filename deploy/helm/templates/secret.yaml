{{- if not .Values.keys.existingSecret }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace (printf "%s-keys" (include "statuswire.name" .)) }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "statuswire.metadata" (list . "-keys") | nindent 2 }}
  annotations:
    # The volumes outlive the release, and backups need these keys.
    helm.sh/resource-policy: keep
type: Opaque
data:
  {{- if $existing }}
  {{- toYaml $existing.data | nindent 2 }}
  {{- else }}
  {{- range $file, $type := dict "service" 20 "operator" 20 "system" 20 "issuer" 0 "xkey" 23 }}
  {{ $file }}.nk: {{ include "statuswire.nkey" $type | b64enc }}
  {{- end }}
  token.secret: {{ randAlphaNum 48 | b64enc }}
  {{- end }}
{{- end }}
