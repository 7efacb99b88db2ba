{{/* A probe's handler. Takes the root context and "healthz" or "readyz". The kubelet sends no
PROXY header, so the program probes itself if config, or a file that it includes, may require one. */}}
{{- define "statuswire.probe" -}}
{{- $v := (first .).Values -}}
{{- if regexMatch "(?i)\\b(proxy_protocol|include)\\b" (default "" $v.config) -}}
exec: { command: [statuswire, health, "--http=127.0.0.1:8080"{{ if eq (last .) "healthz" }}, --live{{ end }}] }
{{- else -}}
httpGet: { path: /{{ last . }}, port: http, scheme: {{ ternary "HTTP" "HTTPS" (empty $v.tls.secretName) }} }
{{- end -}}
{{- end }}
