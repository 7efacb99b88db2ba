package strictjson

import "encoding/json"

// Compact returns a copy of a valid JSON value without the white space outside its strings.
// json.Compact would allocate six times the size of a large value.
func Compact(raw json.RawMessage) json.RawMessage {
	compact := make(json.RawMessage, 0, len(raw))
	for rest := skipSpace(raw); len(rest) > 0; {
		n := 1
		if rest[0] == '"' {
			n = valueLen(rest)
		}
		compact = append(compact, rest[:n]...)
		rest = skipSpace(rest[n:])
	}
	return compact
}
