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

func TestStrip(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"\x1b[1;31mréd\x1b[0m\r\n":                    "réd\r\n",
		"\x1b[?25l\x1b[2 q\x1b(B\x1b7a\x1b[":          "a",
		"\x1b]0;tïtle\aa":                             "a",
		"\x1b]8;;http://x\x1b\\link\x1b]8;;\x1b\\":    "link",
		"\x1b]unended\nnext":                          "\nnext",
		"\x1bé\x1b[1é":                                "éé",
		"\x1b]" + strings.Repeat("é", 2048) + "after": "after",
	} {
		var stripper termtext.Stripper
		var pieces string
		for i := range len(text) {
			pieces += stripper.Next(text[i : i+1])
		}
		if whole := termtext.Strip(text); whole != want || pieces != want {
			t.Errorf("%.40q: got %.40q at once and %.40q in pieces, want %q", text, whole, pieces, want)
		}
	}
}
