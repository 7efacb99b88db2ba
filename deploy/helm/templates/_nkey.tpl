{{/* A random nkey seed of the given type: 20 for a user, 0 for an account, 23 for a curve key.
A seed is the base32 form of a two-byte prefix, 32 random bytes, and their CRC-16/XMODEM in
little-endian order. Templates have no bitwise operators, so this works on a string of bits. */}}
{{- define "statuswire.nkey" -}}
{{- $bits := printf "10010%05b000000" . -}}
{{- $random := randBytes 32 | b64dec -}}
{{- range until 32 }}{{ $bits = printf "%s%08b" $bits (index $random .) }}{{ end -}}
{{- $crc := 0 -}}
{{- range splitList "" $bits -}}
  {{- $carry := mod (add (div $crc 32768) (atoi .)) 2 -}}
  {{- $crc = mod (mul $crc 2) 65536 -}}
  {{- if eq $carry 1 -}}
    {{- range list 4096 32 1 }}{{ $crc = ternary (sub $crc .) (add $crc .) (eq (mod (div $crc .) 2) 1) }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- $bits = printf "%s%08b%08b00" $bits (mod $crc 256) (div $crc 256) -}}
{{- range untilStep 0 290 5 -}}
  {{- index "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567" (substr . (add . 5 | int) $bits | printf "0b%s" | int) | printf "%c" -}}
{{- end -}}
{{- end }}
