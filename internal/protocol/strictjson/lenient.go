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
	isInteger := func(value []byte) bool { return len(value) > 0 && len(bytes.Trim(value, "-0123456789")) == 0 }
	if isInteger(raw) {
		return slices.Concat([]byte(`"`), raw, []byte(`"`))
	}
	if !IsList(raw) {
		return raw
	}
	quoted := append(make([]byte, 0, len(raw)+2*ShapeOf(raw).Entries), '[')
	for _, item := range Entries(raw) {
		if len(quoted) > len("[") {
			quoted = append(quoted, ',')
		}
		if isInteger(item) {
			quoted = append(append(append(quoted, '"'), item...), '"')
		} else {
			quoted = append(quoted, item...)
		}
	}
	return append(quoted, ']')
}
