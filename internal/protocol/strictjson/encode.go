package strictjson

import (
	"bytes"
	"encoding/json"
)

// Encode encodes a value without HTML escapes: they would make a line longer than the one
// that a stranger sent, and so perhaps too long.
func Encode(v any) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(b.Bytes(), []byte{'\n'}), nil
}
