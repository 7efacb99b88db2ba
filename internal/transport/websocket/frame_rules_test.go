package websocket_test

import (
	"testing"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/transport/websocket"
)

// FuzzText checks that a text is rejected at its first invalid UTF-8 byte, however it is split.
func FuzzText(f *testing.F) {
	for _, seed := range []string{"", "plain", "é€😀", "\xff", "\xc0\xaf", "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xe0\x80", "\xf0\x8f", "ab\xe2\x82"} {
		f.Add([]byte(seed), 1)
	}
	f.Fuzz(func(t *testing.T, text []byte, cut int) {
		cut = min(max(cut, 0), len(text))
		valid, whole := websocket.ValidText(text[:cut], text[cut:])
		if want := utf8.Valid(text); whole != want {
			t.Fatalf("%q is UTF-8: got %v, want %v", text, whole, want)
		}
		if uncut, _ := websocket.ValidText(text); uncut != valid {
			t.Fatalf("%q cut at %d: %d bytes are good, whole %d", text, cut, valid, uncut)
		}
		if valid == len(text) {
			return
		}
		// The text before the invalid byte is a prefix of valid UTF-8; including that byte, it
		// is not.
		if !isUTF8Prefix(text[:valid]) || isUTF8Prefix(text[:valid+1]) {
			t.Fatalf("%q is refused at byte %d", text, valid)
		}
	})
}

// isUTF8Prefix reports whether text is a prefix of valid UTF-8.
func isUTF8Prefix(text []byte) bool {
	for len(text) > 0 && utf8.FullRune(text) {
		r, n := utf8.DecodeRune(text)
		if r == utf8.RuneError && n == 1 {
			return false
		}
		text = text[n:]
	}
	return true
}
