package loglimit

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/nats-io/nkeys"
)

// Text sanitizes untrusted text for logging. The result is one line of valid UTF-8 with
// credentials redacted, and contains at most maxBytes of s.
func Text(s string, maxBytes int) string {
	if len(s) <= maxBytes && isPrintableASCII(s) && !mayHoldCredential(s) {
		return s
	}
	return strings.Map(printable, truncate(s, maxBytes))
}

// isPrintableASCII is the fast check that most strings pass.
func isPrintableASCII(s string) bool {
	for i := range len(s) {
		if s[i] < ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}

// printable replaces characters that could move the cursor, or hide or reverse other text.
func printable(r rune) rune {
	if unicode.IsPrint(r) {
		return r
	}
	return utf8.RuneError
}

// truncate redacts credentials in s and shortens it to maxBytes, plus an ellipsis.
func truncate(s string, maxBytes int) string {
	// Limit the text that is scanned for credentials. A credential that is cut off here still
	// matches by its prefix.
	suffix := ""
	if maxScan := 4 * maxBytes; len(s) > maxScan {
		s = s[:maxScan]
		suffix = ellipsis
	}
	s = strings.ToValidUTF8(redact(s), string(utf8.RuneError))
	if len(s) <= maxBytes {
		return s + suffix
	}
	cut := maxBytes
	for cut > maxBytes-utf8.UTFMax && !utf8.RuneStart(s[cut]) {
		cut--
	}
	return s[:cut] + ellipsis
}

const ellipsis = "…"

// credentialPattern matches bearer tokens and JWTs, complete or truncated, and nkey seeds. A
// seed is in the second group. The first group holds the preceding characters, which may make
// the match a public key.
var credentialPattern = regexp.MustCompile(`swk_[A-Za-z0-9_-]{24,}|eyJ[A-Za-z0-9_-]{8,}(?:\.[A-Za-z0-9_-]*)*|([A-Z2-7]*?)(S[ACNOUX][A-Z2-7]{40,})`)

const credentialPlaceholder = "[credential]"

// redact replaces anything that looks like a token or an nkey seed, because a client can put
// one in a subject or an origin. A valid public key is kept even if part of it looks like a
// seed.
func redact(s string) string {
	if !mayHoldCredential(s) {
		return s
	}
	var out strings.Builder
	at := 0
	for _, m := range credentialPattern.FindAllStringSubmatchIndex(s, -1) {
		if nkeys.IsValidPublicKey(s[m[0]:m[1]]) {
			continue
		}
		from := m[0]
		if m[4] >= 0 {
			from = m[4]
		}
		out.WriteString(s[at:from])
		out.WriteString(credentialPlaceholder)
		at = m[1]
	}
	out.WriteString(s[at:])
	return out.String()
}

// mayHoldCredential is a fast check that avoids the regular expression for most strings.
func mayHoldCredential(s string) bool {
	if len(s) > 10 && (strings.Contains(s, "eyJ") || strings.Contains(s, "swk_")) {
		return true
	}
	return len(s) > 40 && strings.ContainsRune(s, 'S')
}
