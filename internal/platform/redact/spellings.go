package redact

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// character holds the ways to write one character of a secret. Encoders disagree on which
// characters they escape, so each is matched by itself.
type character struct {
	spellings []string
	anyCase   bool // the spellings' letters are lower case, and match either case
}

// namedSpellings are those that do not follow from a character's number.
var namedSpellings = map[string][]string{
	"\a": {`\a`}, "\b": {`\b`}, "\t": {`\t`}, "\v": {`\v`}, "\f": {`\f`}, "\r": {`\r`}, "\x1b": {`\e`},
	"\n": {`\n`, "\r\n", `\r\n`},
	" ":  {"+"},
	"&":  {"&amp;"},
	"<":  {"&lt;"},
	">":  {"&gt;"},
	`"`:  {"&quot;", `""`},
	// Shells close the quotation around it, except at an end of the word.
	"'": {"&apos;", "&#039;", `''`, `'\''`, `'\'`, `\''`, `'"'"'`, `'"'`, `'"'"`, `"'"'`},
}

// newCharacter takes one character, or one byte of invalid UTF-8.
func newCharacter(literal string) *character {
	if isAlphanumeric(literal[0]) {
		return &character{spellings: []string{literal}}
	}
	r, _ := utf8.DecodeRuneInString(literal)
	var inJSON string
	for _, unit := range utf16.AppendRune(nil, r) {
		inJSON += fmt.Sprintf(`\u%04x`, unit)
	}
	once := append([]string{
		literal, `\` + literal, inJSON,
		eachByte(`%%%02x`, literal), eachByte(`\x%02x`, literal), eachByte(`\%03o`, literal),
		fmt.Sprintf(`\x%02x`, r), fmt.Sprintf(`\u%08x`, r), fmt.Sprintf(`\u{%x}`, r),
		fmt.Sprintf("&#%d;", r), fmt.Sprintf("&#x%x;", r),
	}, namedSpellings[literal]...)
	all := slices.Clone(once)
	for _, spelling := range once { // an escaped value is often put into JSON or a URL
		all = append(all, escapeAgainForJSON.Replace(spelling), escapeAgainForURL.Replace(spelling))
	}
	slices.Sort(all)
	return &character{spellings: slices.Compact(all), anyCase: true}
}

var (
	escapeAgainForJSON = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	escapeAgainForURL  = strings.NewReplacer(`%`, `%25`, `+`, `%2b`, `\`, `%5c`, `"`, `%22`)
)

func eachByte(format, text string) (escaped string) {
	for _, b := range []byte(text) {
		escaped += fmt.Sprintf(format, b)
	}
	return escaped
}

func isAlphanumeric(c byte) bool {
	isLetter := ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
	return isLetter || ('0' <= c && c <= '9')
}

// base64LineLength is where the base64 command wraps.
const base64LineLength = 76

// base64Forms returns the value in Base64: alone, and at each alignment within a longer text, as
// in a Basic credential. There it lacks the characters that also depend on its neighbours.
func base64Forms(value string) (forms []string) {
	for _, encoding := range []*base64.Encoding{base64.StdEncoding, base64.URLEncoding} {
		alone := encoding.EncodeToString([]byte(value))
		forms = append(forms, alone, strings.TrimRight(alone, "="))
		for before := range 3 {
			encoded := encoding.EncodeToString(append(make([]byte, before), value...))
			forms = append(forms, encoded[(before*8+5)/6:(before+len(value))*8/6])
		}
	}
	for line := range slices.Chunk([]byte(forms[2]), base64LineLength) {
		if len(line) >= minValueBytes {
			forms = append(forms, string(line))
		}
	}
	return forms
}
