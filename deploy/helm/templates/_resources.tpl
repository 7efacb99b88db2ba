{{/* A container's resources, as JSON. Takes the values of "data" or "edge". Kubernetes rejects a
request above the limit, so the default request of 1Gi gives way to a lower limit. */}}
{{- define "statuswire.resources" -}}
{{- $resources := deepCopy (default dict .resources) -}}
{{- $request := toString ($resources.requests).memory -}}
{{- $limit := ($resources.limits).memory -}}
{{- if and $limit (eq $request "1Gi") -}}
{{- if lt (include "statuswire.bytes" $limit | float64) (include "statuswire.bytes" $request | float64) -}}
{{- $_ := set $resources.requests "memory" $limit -}}
{{- end -}}
{{- end -}}
{{- toJson $resources -}}
{{- end }}

{{/* The bytes of a Kubernetes quantity, such as 768Mi, 0.5G or 8e8. */}}
{{- define "statuswire.bytes" -}}
{{- $quantity := toString . -}}
{{- $unit := regexFind "[a-zA-Z]*$" $quantity -}}
{{- $decimal := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 -}}
{{- $binary := dict "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 -}}
{{- mulf (trimSuffix $unit $quantity) (get (merge $decimal $binary) $unit) -}}
{{- end }}
