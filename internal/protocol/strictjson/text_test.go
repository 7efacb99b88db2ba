package strictjson_test

import (
	"testing"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

func FuzzAppendTextHasTheValueOfEncode(f *testing.F) {
	for _, s := range []string{"", "plain", "\"\\\b\f\n\r\t\x00\x1f\x7f", "<&>", "é😀\u2028\u2029\ufffd", "\xff\xe2\x80"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		want, _ := strictjson.Encode(s)
		decoded, _ := strictjson.Text(want)
		got := strictjson.AppendText(nil, s)
		if text, ok := strictjson.Text(got); !ok || text != decoded || !utf8.Valid(got) || len(got) > len(want) {
			t.Errorf("got %s, want the value of %s", got, want)
		}
		if borrowed, ok := strictjson.BorrowText(want); !ok || string(borrowed) != decoded {
			t.Errorf("borrowed %q, want %q", borrowed, decoded)
		}
	})
}
