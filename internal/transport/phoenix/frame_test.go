package phoenix

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"
)

var frameCases = []struct {
	z      serializer
	binary bool
	data   string
	want   *frame // nil if invalid
}{
	{v2, false, `["1","2","status:c1","phx_join",{"a":1}]`, &frame{`"1"`, `"2"`, "status:c1", "phx_join", []byte(`{"a":1}`)}},
	{v2, false, ` [ null , 7 , "a\"b" , "" , null ] `, &frame{noRef, "7", `a"b`, "", []byte("null")}},
	{v2, false, `["1","2","t","e"]`, nil},
	{v2, false, `["1","2","t","e",{},0]`, nil},
	{v2, false, `[{},"2","t","e",{}]`, nil},
	{v2, false, `["1","2",null,"e",{}]`, nil},
	{v2, false, `["1","2","` + strings.Repeat("t", 256) + `","e",{}]`, nil},
	{v2, false, "", nil},
	{v1, false, `{"topic":"t","event":"e","payload":{},"ref":null}`, &frame{noRef, noRef, "t", "e", []byte("{}")}},
	{v1, false, `{"topic":"t","event":"e","payload":{},"ref":"2","join_ref":"1"}`, &frame{`"1"`, `"2"`, "t", "e", []byte("{}")}},
	{v1, false, `{"topic":"t","event":"e","payload":{}}`, nil},
	{v1, false, `["1","2","t","e",{}]`, nil},
	{v2, true, "\x00\x01\x00\x01\x011tedata", &frame{`"1"`, noRef, "t", "e", nil}},
	{v2, true, "\x00\x01\x01\x01\x0912te", nil},
	{v2, true, "\x01\x01\x01\x01\x0112te", nil},
	{v1, true, `{"topic":"t","event":"phx_join","payload":{},"ref":"1"}`, &frame{noRef, `"1"`, "t", "phx_join", []byte("{}")}},
	{v1, true, `{"topic":"t","event":"e","payload":{},"ref":"` + "\xff" + `"}`, nil},
	{v1, true, "\x00\x01\x01\x01\x0112te", nil},
}

func TestParse(t *testing.T) {
	for _, tt := range frameCases {
		got, err := tt.z.parse([]byte(tt.data), !tt.binary)
		if (err == nil) != (tt.want != nil) || err == nil && !reflect.DeepEqual(got, *tt.want) {
			t.Errorf("%q: got %+v, %v", tt.data, got, err)
		}
	}
}

// FuzzParse checks that every accepted frame can be echoed as valid JSON with the same fields.
func FuzzParse(f *testing.F) {
	for _, tt := range frameCases {
		f.Add([]byte(tt.data), tt.z == v1, tt.binary)
	}
	f.Add([]byte(`["1","1","t","e",{"categories":["a"],"last_event_id":"5-e-1.a.1","conflate_ms":1}]`), false, false)
	f.Fuzz(func(t *testing.T, data []byte, isV1, binary bool) {
		z := v2
		if isV1 {
			z = v1
		}
		got, err := z.parse(data, !binary)
		if err != nil {
			if len(err.Error()) > 110 {
				t.Fatalf("%q does not fit into a close frame", err)
			}
			return
		}
		_, _ = parseJoinParams(got.payload)
		_, _ = parseChange(got.payload)
		if got.payload == nil {
			got.payload = emptyObject
		}
		echo := z.append(nil, got)
		if !utf8.Valid(echo) || !json.Valid(echo) {
			t.Fatalf("%q is echoed as %q", data, echo)
		}
		again, err := z.parse(echo, true)
		if err != nil || again.ref != got.ref || z == v2 && again.joinRef != got.joinRef ||
			again.topic != got.topic || again.event != got.event || !bytes.Equal(again.payload, got.payload) {
			t.Fatalf("%q is echoed as %q: %v", data, echo, err)
		}
	})
}
