package strictjson

import (
	"bytes"
	"encoding/json"
)

// Encode encodes a value without HTML escapes, which could make client input longer than it was
// received and push it over a limit.
func Encode(v any) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(b.Bytes(), []byte{'\n'}), nil
}
