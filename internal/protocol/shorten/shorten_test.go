package shorten_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/status"
)

func TestErrorKeepsItsShape(t *testing.T) {
	trace := strings.Repeat("at é😀 \"x\"\n", 2000)
	manyFields := map[string]int{}
	for i := range 2000 {
		manyFields[fmt.Sprint("f", i)] = i
	}
	for prefix, value := range map[string]any{
		`"at é😀`: trace,
		`{"code":7,"message":"boom","stack":"at é`: map[string]any{"code": 7, "message": "boom", "stack": trace},
		`{"frames":["at é`:                         map[string]any{"frames": strings.Split(trace, "\n")},
		`"{\"f0\":0`:                               manyFields,
	} {
		var r status.RunRequest
		r.Error, _ = json.Marshal(value)
		shorten.Request(&r)
		if got := string(r.Error); !strings.HasPrefix(got, prefix) || len(got) > 4096 || len(got) < 3800 || !json.Valid(r.Error) || strings.Contains(got, "ufffd") {
			t.Errorf("want %s…, got %d bytes: %.80s", prefix, len(got), got)
		}
	}
}

func FuzzRequest(f *testing.F) {
	f.Add("é😀", []byte(`{"a":["\ud83d",1]}`), uint16(3000))
	f.Fuzz(func(t *testing.T, text string, value []byte, repeat uint16) {
		if !utf8.ValidString(text) || !json.Valid(value) || len(text)+len(value) > 100 {
			return
		}
		text = strings.Repeat(text, int(repeat))
		r := status.RunRequest{Title: text, Text: text, Error: []byte("[" + strings.Repeat(string(value)+",", int(repeat)) + "0]")}
		shorten.Request(&r)
		again, longer := r, status.RunRequest{Text: text + "."}
		shorten.Request(&again)
		shorten.Request(&longer)
		if again.Text != r.Text || longer.Text == r.Text {
			t.Errorf("a question of %d bytes loses its identity", len(text))
		}
		r.Text, _ = shorten.Question(r.Text)
		if !strings.HasPrefix(text, r.Title) || !utf8.ValidString(r.Title+r.Text) || len(r.Title) > 512 || len(r.Text) > 4096 ||
			r.Text != text && !strings.HasSuffix(r.Text, "…") || len(r.Error) > 4096 || !json.Valid(r.Error) {
			t.Errorf("%+v", r)
		}
	})
}

func TestReadable(t *testing.T) {
	for text, want := range map[string]bool{
		"Hi": true, "[1/3] build": true, "data: 3 rows": true,
		" \n": false, "[": false, ` {"a`: false, `[ "a"`: false, "\x1e{": false, "data: {": false,
	} {
		if got := shorten.Readable(text); got != want {
			t.Errorf("%q: %t", text, got)
		}
	}
}
