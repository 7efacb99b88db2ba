package strictjson_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

type record struct {
	ID   string `json:"id"`
	Note string `json:"note,omitempty"`
}

func TestDecodeRecordRejectsAmbiguousJSON(t *testing.T) {
	for _, data := range []string{
		``, `null`, `[]`, `{"id":"a"}{}`, `{"id":1}`, "{\"id\":\"a\xff\"}",
		`{"id":"a","id":"b"}`, `{"id":"a","\u0069d":"b"}`, `{"id":"a","ID":"b"}`,
	} {
		if r, err := strictjson.DecodeRecord[record]([]byte(data)); err == nil {
			t.Errorf("%q decodes to %+v", data, r)
		}
	}
}

// FuzzRecordRewrite checks that a rewrite keeps the known and the unknown fields.
func FuzzRecordRewrite(f *testing.F) {
	f.Add([]byte(`{"id":"a"}`))
	f.Add([]byte(` { "z": {"id": [1, 2]}, "note": "n", "a\"<": null, "id": "a" }`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := strictjson.DecodeRecord[record](data)
		if err != nil {
			return
		}
		encoded, err := strictjson.Encode(r)
		if err == nil {
			encoded, err = strictjson.WithFields(encoded, strictjson.Unknown[record](data))
		}
		if err != nil {
			t.Fatal(err)
		}
		if decoded, err := strictjson.DecodeRecord[record](encoded); err != nil || decoded != r {
			t.Fatalf("%s is rewritten as %s: %v", data, encoded, err)
		}
		before, _ := strictjson.Read(data)
		after, _ := strictjson.Read(encoded)
		for name, value := range before {
			if name != "id" && name != "note" && string(after[name]) != string(value) {
				t.Errorf("%s is rewritten as %s: the field %q changed", data, encoded, name)
			}
		}
	})
}
