package strictjson_test

import (
	"bytes"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

func FuzzAppendTextEqualsEncode(f *testing.F) {
	for _, s := range []string{"", "plain", "\"\\\b\f\n\r\t\x00\x1f\x7f", "<&>", "é😀\u2028\u2029\ufffd", "\xff\xe2\x80"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		want, _ := strictjson.Encode(s)
		if got := strictjson.AppendText(nil, s); !bytes.Equal(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
		decoded, _ := strictjson.Text(want)
		if borrowed, ok := strictjson.BorrowText(want); !ok || string(borrowed) != decoded {
			t.Errorf("borrowed %q, want %q", borrowed, decoded)
		}
	})
}
