package strictjson

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
)

// format is the JSON of replies and stored records. It has the rules of encoding/json, so that nil
// is null, and stored text may hold a lone surrogate or a nested duplicate name. It has no HTML
// escapes, which could make client input longer than it was received and push it over a limit.
var format = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsontext.EscapeForHTML(false))

// Encode encodes a value like json.Marshal, without HTML escapes.
func Encode(v any) ([]byte, error) { return jsonv2.Marshal(v, format) }

// AppendText appends s as a JSON string, without reflection. Invalid UTF-8 becomes U+FFFD.
func AppendText(dst []byte, s string) []byte {
	dst, _ = jsontext.AppendQuote(dst, s) // the error only reports that replacement
	return dst
}

// verbatim leaves every string as it is.
var verbatim = jsonv2.JoinOptions(format, jsontext.EscapeForJS(false))

// Compact returns a copy of a valid JSON value without the white space outside its strings.
func Compact(raw json.RawMessage) json.RawMessage {
	// jsontext.AppendFormat would allocate six times the size of a large value. An Encoder appends a
	// newline, and grows a buffer that has less than a quarter to spare.
	compact := bytes.NewBuffer(make([]byte, 0, len(raw)+len(raw)/4+2))
	_ = jsontext.NewEncoder(compact, verbatim).WriteValue(jsontext.Value(raw)) // fails only for invalid JSON
	return bytes.TrimSuffix(compact.Bytes(), []byte("\n"))
}
