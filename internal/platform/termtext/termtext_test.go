package termtext_test

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/platform/termtext"
)

var cleaned = map[string]string{
	"C:\\dir\t\"👩\u200d💻\"":     "C:\\dir\t\"👩\u200d💻\"",
	"\x1b[1;31mred\x1b[0m\x1b[": `red\x1b[`,
	"\x1b]0;title\a":            `\x1b]0;title\a`,
	"\x1b\x1b[m[2J":             `\x1b[2J`,
	"\x00\x7f\u009b\u202e":      `\x00\x7f\u009b\u202e`,
	"1%\r2%\r\n\r\nend":         "1%\n2%\n\nend",
}

func TestText(t *testing.T) {
	t.Parallel()
	for text, want := range cleaned {
		if got := termtext.Text(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func FuzzFilter(f *testing.F) {
	for text := range cleaned {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		text += "\n"
		var filter termtext.Filter
		var pieces strings.Builder
		for _, r := range text {
			pieces.WriteString(filter.Next(string(r)))
		}
		whole := termtext.Text(text)
		isUnsafe := func(r rune) bool { return r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control) }
		if pieces.String() != whole || !utf8.ValidString(whole) || strings.ContainsFunc(whole, isUnsafe) {
			t.Errorf("got %q at once and %q in pieces", whole, &pieces)
		}
	})
}
