package textenc_test

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/platform/textenc"
)

func TestCheckReportsFirstInvalidByte(t *testing.T) {
	for _, tt := range []struct {
		name, in string
		want     textenc.UTF8Error
	}{
		{"at the beginning", "\xe9", textenc.UTF8Error{Line: 1, Column: 1, Byte: 0xe9}},
		{"after multibyte characters", "é€😀\xff!\xfe", textenc.UTF8Error{Line: 1, Column: 4, Byte: 0xff}},
		{"in another line", "one\ntwo\r\nü\xc0\xaf\n", textenc.UTF8Error{Line: 3, Column: 2, Byte: 0xc0}},
		{"at the beginning of a line", "one\n\x80", textenc.UTF8Error{Line: 2, Column: 1, Byte: 0x80}},
		{"truncated character", "ab\xe2\x82", textenc.UTF8Error{Line: 1, Column: 3, Byte: 0xe2}},
		{"half of a surrogate pair", "\xed\xa0\x80", textenc.UTF8Error{Line: 1, Column: 1, Byte: 0xed}},
		{"UTF-16, as some shells write it", "\xff\xfe{\x00", textenc.UTF8Error{Line: 1, Column: 1, Byte: 0xff}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := textenc.Check([]byte(tt.in)); got == nil || *got != tt.want {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
		})
	}
	for _, good := range []string{"", "plain", "é€😀\n", "\ufffd", "\ufeff"} {
		if got := textenc.Check([]byte(good)); got != nil {
			t.Errorf("%q: %v", good, got)
		}
	}
}

func FuzzCheck(f *testing.F) {
	for _, seed := range []string{"", "a\nb\xff", "é\xe2\x82\n", "\n\n\xed\xa0\x80"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		utf8Err := textenc.Check(data)
		if (utf8Err == nil) != utf8.Valid(data) {
			t.Fatalf("%q: %v", data, utf8Err)
		}
		if utf8Err == nil {
			return
		}
		lines := strings.Split(string(data), "\n")
		before := strings.Join(append(lines[:utf8Err.Line-1:utf8Err.Line-1], string([]rune(lines[utf8Err.Line-1])[:utf8Err.Column-1])), "\n")
		if !utf8.ValidString(before) || data[len(before)] != utf8Err.Byte {
			t.Fatalf("%q: %+v", data, utf8Err)
		}
	})
}
