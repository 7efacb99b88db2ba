package strictjson_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// countTokens returns the values within a valid text, and its depth.
func countTokens(data []byte) (values, deepest int) {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	var read func(depth int)
	read = func(depth int) {
		token, _ := d.Token()
		if _, opens := token.(json.Delim); !opens {
			return
		}
		for deepest = max(deepest, depth); d.More(); values++ {
			if token == json.Delim('{') {
				_, _ = d.Token()
			}
			read(depth + 1)
		}
		_, _ = d.Token()
	}
	read(1)
	return values, deepest
}

func FuzzShapeAndEntriesMatchEncodingJSON(f *testing.F) {
	for _, text := range []string{`[]`, `[ ]`, `7`, `"[,"`, `[0,null , "a\",]" ,[1,[]],{"a,":{},"b":[true]}]`, `{"a" : [1,2],"\\":"]"}`, `[,`, `]]`} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var shape strictjson.Shape
		for piece := range slices.Chunk(data, 3) {
			shape.Scan(piece)
		}
		if !json.Valid(data) {
			return
		}
		if values, depth := countTokens(data); shape.Values != values || shape.Depth != depth {
			t.Fatalf("%q: %+v, want %d values and depth %d", data, shape, values, depth)
		}
		if data[0] != shape.Kind {
			return
		}
		var got []json.RawMessage
		for _, value := range strictjson.Entries(data) {
			got = append(got, value)
		}
		want, isList := strictjson.List(data)
		if len(got) != shape.Entries || isList && !slices.EqualFunc(got, want, func(a, b json.RawMessage) bool { return bytes.Equal(a, b) }) {
			t.Fatalf("%q: %+v with the entries %q", data, shape, got)
		}
	})
}
