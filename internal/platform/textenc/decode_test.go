package textenc_test

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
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
		{name: "UTF-16LE without a mark", in: "a\x00b\x00", err: textenc.ErrWide},
		{name: "UTF-16BE without a mark", in: "\x00a\x00b", err: textenc.ErrWide},
		{name: "half a code unit", in: "\xff\xfea\x00b", err: textenc.ErrBadUTF16},
		{name: "an unpaired surrogate", in: "\xff\xfe\x3d\xd8a\x00", want: "\ufffda"},
		{name: "a surrogate at the end", in: "\xff\xfe\x3d\xd8", want: "\ufffd"},
		{name: "UTF-32BE", in: "\x00\x00\xfe\xff\x00\x00\x00a", err: textenc.ErrWide},
		{name: "UTF-32", in: "\xff\xfe\x00\x00a\x00\x00\x00b\x00\x00\x00", err: textenc.ErrWide},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := textenc.Decode([]byte(tt.in))
			if !errors.Is(err, tt.err) || err == nil && string(got) != tt.want {
				t.Errorf("got %q, %v; want %q, %v", got, err, tt.want, tt.err)
			}
		})
	}
}

func TestReaderDecodesOnlyWithAMark(t *testing.T) {
	for in, want := range map[string]string{"": "", "\ufeffa": "a", "\xff\xfea\x00\xe9\x00": "aé", "😀": "😀", "\x00\x00\x00\x00log": "\x00\x00\x00\x00log"} {
		r, err := textenc.NewReader(strings.NewReader(in))
		testkit.Must(t, err)
		if got, err := io.ReadAll(r); err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v", in, got, err)
		}
	}
	if _, err := textenc.NewReader(strings.NewReader("a\x00b\x00")); !errors.Is(err, textenc.ErrWide) {
		t.Errorf("UTF-16 without a mark: %v", err)
	}
}

func TestShortFirstLineOfAPipeIsNotHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := io.Pipe()
		go out.Write([]byte("1\n"))
		r, err := textenc.NewReader(in)
		testkit.Must(t, err)
		if line, err := bufio.NewReader(r).ReadString('\n'); line != "1\n" {
			t.Errorf("got %q, %v", line, err)
		}
	})
}

func FuzzDecode(f *testing.F) {
	for _, seed := range []string{"", "aé😀", "\xff\xfe\x3d\xd8", "a\x00b\x00"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if _, err := textenc.Decode([]byte(s)); err != nil && !errors.Is(err, textenc.ErrBadUTF16) && !errors.Is(err, textenc.ErrWide) {
			t.Fatal(err)
		}
		if !utf8.ValidString(s) || strings.Contains(s, "\x00") {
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
