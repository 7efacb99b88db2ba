package textenc_test

import (
	"encoding/binary"
	"errors"
	"testing"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/platform/textenc"
)

func TestDecode(t *testing.T) {
	for _, tt := range []struct {
		name, in, want string
		err            error
	}{
		{name: "empty"},
		{name: "UTF-8", in: "é€\r\n", want: "é€\r\n"},
		{name: "UTF-8 with a byte order mark", in: "\ufeffa", want: "a"},
		{name: "invalid bytes are kept", in: "Jos\xe9", want: "Jos\xe9"},
		{name: "UTF-16LE", in: "\xff\xfea\x00\xe9\x00\x3d\xd8\x00\xde", want: "aé😀"},
		{name: "UTF-16BE", in: "\xfe\xff\x00a\x00\xe9", want: "aé"},
		{name: "UTF-16LE without a mark", in: "a\x00b\x00", want: "ab"},
		{name: "UTF-16BE without a mark", in: "\x00a\x00b", want: "ab"},
		{name: "half a code unit", in: "\xff\xfea\x00b", err: textenc.ErrBadUTF16},
		{name: "an unpaired surrogate", in: "\xff\xfe\x3d\xd8a\x00", err: textenc.ErrBadUTF16},
		{name: "a surrogate at the end", in: "\xff\xfe\x3d\xd8", err: textenc.ErrBadUTF16},
		{name: "UTF-32", in: "\xff\xfe\x00\x00a\x00\x00\x00", err: textenc.ErrUTF32},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := textenc.Decode([]byte(tt.in))
			if !errors.Is(err, tt.err) || err == nil && string(got) != tt.want {
				t.Errorf("got %q, %v; want %q, %v", got, err, tt.want, tt.err)
			}
		})
	}
}

func FuzzDecode(f *testing.F) {
	for _, seed := range []string{"", "aé😀", "\xff\xfe\x3d\xd8", "a\x00b\x00"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if _, err := textenc.Decode([]byte(s)); err != nil && !errors.Is(err, textenc.ErrBadUTF16) && !errors.Is(err, textenc.ErrUTF32) {
			t.Fatal(err)
		}
		if !utf8.ValidString(s) {
			return
		}
		encoded := []byte{0xfe, 0xff}
		for _, unit := range utf16.Encode([]rune(s)) {
			encoded = binary.BigEndian.AppendUint16(encoded, unit)
		}
		if got, err := textenc.Decode(encoded); err != nil || string(got) != s {
			t.Fatalf("%q: got %q, %v", s, got, err)
		}
	})
}
