package strictjson

import (
	"bytes"
	"encoding/json"
	"slices"
)

// IsEmptyList reports whether data is [], which is how PHP and Lua encode an empty map.
func IsEmptyList(data []byte) bool {
	rest, ok := bytes.CutPrefix(data, []byte("["))
	return ok && string(skipSpace(rest)) == "]"
}

// QuoteIntegers turns an integer, or the integers in an array, into strings. It is for ids, which
// databases and queues often number. Any other valid JSON value is returned unchanged.
func QuoteIntegers(raw json.RawMessage) json.RawMessage {
	quote := func(value json.RawMessage) json.RawMessage {
		if len(value) == 0 || len(bytes.Trim(value, "-0123456789")) > 0 {
			return value
		}
		return slices.Concat([]byte(`"`), value, []byte(`"`))
	}
	items, ok := List(raw)
	if !ok {
		return quote(raw)
	}
	quoted := make([][]byte, len(items))
	for i, item := range items {
		quoted[i] = quote(item)
	}
	return slices.Concat([]byte("["), bytes.Join(quoted, []byte(",")), []byte("]"))
}
