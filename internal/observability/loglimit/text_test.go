package loglimit_test

import (
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/observability/loglimit"
)

const (
	token = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJzdWIiOiJhbGljZSIsImV4cCI6MTd9.c2lnbmF0dXJlLW9mLXRoZS10b2tlbg"
	seed  = "SUACSSL3UAHUDXKFSNVUZRF5UHPMWZ6BFDTJ7M6USDXIEDNPPQYYYCU3VY"
	// publicKey contains a substring that looks like a seed.
	publicKey = "UCNJ2NUUPMLSSXNT666LNEPA2EJTN4EMDXA5JNPNP32MU5A2CTNGPSCM"
)

func TestText(t *testing.T) {
	for _, tt := range []struct {
		name, text, want string
	}{
		{"plain text is unchanged", "status.c1.engine", "status.c1.engine"},
		{"non-ASCII text is unchanged", "grüße 世界 🙂", "grüße 世界 🙂"},
		{"long text is truncated", strings.Repeat("x", 100), strings.Repeat("x", 64) + "…"},
		{"truncated at a rune boundary", strings.Repeat("ü", 50), strings.Repeat("ü", 32) + "…"},
		{"line breaks are replaced", "a\nb\tc", "a�b�c"},
		{"terminal control codes are replaced", "\x1b[2J\x07\u009b", "�[2J��"},
		{"bidirectional and zero-width characters are replaced", "abc\u202edef\u200b", "abc�def�"},
		{"no UTF-8", "a\xff\xfeb", "a�b"},
		{"a token", "no: " + token, "no: [credential]"},
		{"a seed", seed + " is it", "[credential] is it"},
		{"seed after other letters", "AB" + seed, "AB[credential]"},
		{"two seeds", seed + " " + seed, "[credential] [credential]"},
		{"public key with a seed-like substring", publicKey + " is whose", publicKey + " is whos…"},
		{"invalid public key", "B" + publicKey[1:], "BCNJ2NUUPMLS[credential]"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := loglimit.Text(tt.text, 64); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

var secretPattern = regexp.MustCompile(`eyJ[A-Za-z0-9_-]{8,}|S[ACNOUX][A-Z2-7]{40,}`)

func FuzzText(f *testing.F) {
	for _, s := range []string{"", "a\nb", token, strings.Repeat("x", 60) + token, strings.Repeat("ü", 5000), seed + seed, "\xff\xc3", "eyJ" + token} {
		f.Add(s, 64)
	}
	f.Fuzz(func(t *testing.T, s string, maxBytes int) {
		maxBytes = 16 + maxBytes&0x3ff
		got := loglimit.Text(s, maxBytes)
		switch {
		case len(got) > 3*maxBytes+2*len("…"): // a non-printable byte becomes the 3-byte U+FFFD
			t.Errorf("got %d bytes for a limit of %d", len(got), maxBytes)
		case !utf8.ValidString(got):
			t.Errorf("no UTF-8: %q", got)
		case strings.ContainsFunc(got, func(r rune) bool { return !unicode.IsPrint(r) && r != utf8.RuneError }):
			t.Errorf("not printable: %q", got)
		case secretPattern.MatchString(got):
			t.Errorf("a credential: %q", got)
		}
	})
}
