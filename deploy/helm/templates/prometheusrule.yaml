{{- if .Values.prometheusRule.enabled }}
{{- if not (or .Values.serviceMonitor.enabled .Values.prometheusRule.selector) }}
{{- fail "prometheusRule needs serviceMonitor.enabled, or a prometheusRule.selector that matches this release's metrics" }}
{{- end }}
{{- $selector := .Values.prometheusRule.selector | default (printf "namespace=%q, job=\"%s-internal\"" .Release.Namespace (include "statuswire.name" .)) }}
{{- $alerts := .Files.Get "monitoring/alerts.yaml" | fromYaml }}
{{- $pods := add .Values.data.replicas .Values.edge.replicas }}
{{- range $alerts.groups }}
{{- range .rules }}
{{- if eq .alert "StatuswireNodeMissing" }}
{{- $_ := set . "expr" (printf "%s or on () (count by (namespace) (statuswire_build_info{job!=\"\"}) < %d or absent(statuswire_build_info{job!=\"\"}))" .expr $pods) }}
{{- end }}
{{- $_ := set . "expr" (replace "job!=\"\"" $selector .expr) }}
{{- end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "statuswire.metadata" (list . "") | nindent 2 }}
    {{- with .Values.prometheusRule.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- toYaml $alerts | nindent 2 }}
{{- end }}
