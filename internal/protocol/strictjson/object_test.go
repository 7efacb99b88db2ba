package strictjson_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"testing"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

func TestRead(t *testing.T) {
	for text, want := range map[string]error{
		`{}`:                         nil,
		` {"a":1,"A":{"b":1,"b":2}}`: nil,
		`{"a":1,"a":1}`:              strictjson.ErrDuplicateField,
		`{"a":1,"\u0061":1}`:         strictjson.ErrDuplicateField,
		`{"a":1}{}`:                  strictjson.ErrNotObject,
		`{"a":1,}`:                   strictjson.ErrNotObject,
		`[]`:                         strictjson.ErrNotObject,
		`null`:                       strictjson.ErrNotObject,
		``:                           strictjson.ErrNotObject,
		"{\"a\":\"\xff\"}":           strictjson.ErrNotObject,
	} {
		if _, err := strictjson.Read([]byte(text)); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", text, err, want)
		}
	}
}

func TestTextAndTextsRejectOtherTypes(t *testing.T) {
	for text, want := range map[string][]string{`["a","b"]`: {"a", "b"}, `[]`: nil} {
		if got, ok := strictjson.Texts(json.RawMessage(text)); !ok || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v", text, got, ok)
		}
	}
	for _, text := range []string{``, `null`, `"a"`, `{}`, `[1]`, `[null]`, `["a"`} {
		if got, ok := strictjson.Texts(json.RawMessage(text)); ok {
			t.Errorf("Texts(%s) = %q, want failure", text, got)
		}
		if _, ok := strictjson.Text(json.RawMessage(text)); ok != (text == `"a"`) {
			t.Errorf("Text(%s): ok is %v", text, ok)
		}
	}
}

// referenceRead implements Read with the decoder of encoding/json.
func referenceRead(data []byte) (map[string]json.RawMessage, error) {
	if !utf8.Valid(data) || !json.Valid(data) {
		return nil, strictjson.ErrNotObject
	}
	dec := json.NewDecoder(bytes.NewReader(data))
	if t, err := dec.Token(); err != nil || t != json.Delim('{') {
		return nil, strictjson.ErrNotObject
	}
	fields := map[string]json.RawMessage{}
	for dec.More() {
		t, err := dec.Token()
		if err != nil {
			return nil, err
		}
		var value json.RawMessage
		if err := dec.Decode(&value); err != nil {
			return nil, err
		}
		if _, duplicate := fields[t.(string)]; duplicate {
			return nil, strictjson.ErrDuplicateField
		}
		fields[t.(string)] = value
	}
	return fields, nil
}

func FuzzReadMatchesEncodingJSON(f *testing.F) {
	for _, text := range []string{
		`{}`, ` { } `, `{"a":1}`, `{"a" : 1 , "b":-0.5e+7}`, `{"a":"}","b":"\"","c":"\\"}`, `{"a\"b":[1,"]",{"c":[]}],"d":{"e":"}"}}`,
		`{"\u0061":true,"a":false}`, `{"a":null,"A":null}`, `{"\ud800":"\ud83d\ude00"}`, `{"é":"é"}`, `{"a":1}{}`, `[{}]`, "{\n\"a\"\t:\r[ ]\n}", `"a"`, `{"":""}`,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		want, wantErr := referenceRead(data)
		got, err := strictjson.Read(data)
		if !errors.Is(err, wantErr) || !maps.EqualFunc(got, want, func(a, b json.RawMessage) bool { return bytes.Equal(a, b) }) {
			t.Fatalf("%q: got %q, %v; want %q, %v", data, got, err, want, wantErr)
		}
		for name, raw := range got {
			var text string
			isText := raw[0] == '"' && json.Unmarshal(raw, &text) == nil
			if s, ok := strictjson.Text(raw); s != text || ok != isText {
				t.Fatalf("%q: %q is %q, %v", data, name, s, ok)
			}
		}
	})
}

func BenchmarkRead(b *testing.B) {
	claims := []byte(`{"sub":"user4711","iss":"https://login.example.com/","aud":["statuswire"],"iat":1705665600,"exp":1705669200,"jti":"b7f1"}`)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := strictjson.Read(claims); err != nil {
			b.Fatal(err)
		}
	}
}
