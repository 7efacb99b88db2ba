{{/* The prefix of all names. One that would be too long for a StatefulSet, or invalid for a
Service, is shortened and made unique with a hash. */}}
{{- define "statuswire.name" -}}
{{- $name := ternary .Release.Name (printf "%s-statuswire" .Release.Name) (contains "statuswire" .Release.Name) -}}
{{- if regexMatch "^[a-z][a-z0-9-]{0,42}$" $name -}}
{{ $name }}
{{- else -}}
{{ regexReplaceAll "^([0-9])" (replace "." "-" $name) "s${1}" | trunc 34 | trimSuffix "-" }}-{{ sha256sum .Release.Name | trunc 8 }}
{{- end -}}
{{- end }}

{{- define "statuswire.selector" -}}
app.kubernetes.io/name: statuswire
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{/* Takes the root context and a name suffix. */}}
{{- define "statuswire.metadata" -}}
{{- $ := first . -}}
name: {{ include "statuswire.name" $ }}{{ last . }}
namespace: {{ quote $.Release.Namespace }}
labels:
  {{- include "statuswire.selector" $ | nindent 2 }}
  app.kubernetes.io/version: {{ quote $.Chart.AppVersion }}
  app.kubernetes.io/managed-by: {{ $.Release.Service }}
{{- end }}

{{/* The pods' ServiceAccount, or nothing for the namespace's default. The value is absent after
`helm upgrade --reuse-values` from an older chart. */}}
{{- define "statuswire.serviceAccount" -}}
{{- with .Values.serviceAccount }}{{ if .name }}{{ .name }}{{ else if .create }}{{ include "statuswire.name" $ }}{{ end }}{{ end -}}
{{- end }}
