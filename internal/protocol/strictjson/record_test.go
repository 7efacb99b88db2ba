package strictjson_test

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

type record struct {
	ID   string `json:"id"`
	Note string `json:"note,omitempty"`
}

func TestDecodeRecordRejectsAmbiguousJSON(t *testing.T) {
	for _, data := range []string{
		``, `null`, `[]`, `{"id":"a"}{}`, `{"id":1}`, "{\"id\":\"a\xff\"}",
		`{"id":"a","id":"b"}`, `{"id":"a","\u0069d":"b"}`, `{"id":"a","ID":"b"}`, `{"ID":"a"}`, `{"x":1,"x":2}`,
	} {
		if r, err := strictjson.DecodeRecord[record]([]byte(data)); err == nil {
			t.Errorf("%q decodes to %+v", data, r)
		}
	}
}

type nestedRecord struct {
	Inner   record            `json:"inner"`
	Labels  map[string]string `json:"labels"`
	Raw     json.RawMessage   `json:"raw"`
	Timeout time.Duration     `json:"timeout"`
}

// Stored records hold users' text and other versions' fields, so these must stay readable.
func TestDecodeRecordReadsWhatHasBeenStored(t *testing.T) {
	for data, want := range map[string]nestedRecord{
		`{"inner":{"note":"a\ud83d"}}`:            {Inner: record{Note: "a\ufffd"}},
		`{"raw":"\udc00","later":"\ud800"}`:       {Raw: json.RawMessage(`"\udc00"`)},
		`{"inner":{"id":"a","id":"b"}}`:           {Inner: record{ID: "b"}},
		`{"labels":{"a":"1","a":"2"}}`:            {Labels: map[string]string{"a": "2"}},
		`{"raw":{"a":1,"a":2},"x":{"b":1,"b":2}}`: {Raw: json.RawMessage(`{"a":1,"a":2}`)},
		`{"inner":{"ID":"a"}}`:                    {Inner: record{ID: "a"}},
		` {"timeout":1500,"labels":null}` + "\n":  {Timeout: 1500},
	} {
		if got, err := strictjson.DecodeRecord[nestedRecord]([]byte(data)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s decodes to %+v, %v", data, got, err)
		}
	}
}

// Clients tell null from an empty list, and the digests of stored questions depend on these bytes.
func TestEncodeKeepsNullsOrderAndEscapes(t *testing.T) {
	got, err := strictjson.Encode(struct {
		List    []string
		Map     map[string]int
		Sorted  map[string]int
		Zero    int      `json:",omitempty"`
		Empty   struct{} `json:",omitempty"`
		Text    string
		Raw     json.RawMessage
		Timeout time.Duration
	}{Sorted: map[string]int{"c": 3, "a": 1, "b": 2}, Text: "<\u2028\xff", Raw: json.RawMessage(`{"a": "\ud800", "a": "\u0041"}`), Timeout: 5})
	want := `{"List":null,"Map":null,"Sorted":{"a":1,"b":2,"c":3},"Empty":{},"Text":"<\u2028` + "\ufffd" + `","Raw":{"a":"\ud800","a":"\u0041"},"Timeout":5}`
	if err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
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
