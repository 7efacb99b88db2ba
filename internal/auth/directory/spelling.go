package directory

import (
	"math/big"
	"regexp"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// number matches what PostgreSQL reads as an integer or a numeric, in lower case and without
// sign, spaces and underscores. The exponent is bounded, because the value is written out.
var number = regexp.MustCompile(`^((\d+\.?\d*|\.\d+)(e[+-]?0*\d{1,3})?|0x[0-9a-f]+|0o[0-7]+|0b[01]+)$`)

// SpellingKey returns the same key for all spellings of an id that a database may treat as
// equal: a UUID in either case, with or without hyphens and braces; a number with leading
// zeros, a sign or an exponent; text that differs in case, accents or padding.
//
// A notification names an id as the database spells it, and a grant holds it as the client
// did. The key finds the grants to check again. It never decides access: different ids may
// share a key.
func SpellingKey(id string) string {
	id = strings.ToLower(strings.ToUpper(norm.NFKD.String(id)))
	if key, ok := numberKey(strings.Trim(strings.ReplaceAll(id, "_", ""), " +-")); ok {
		return key
	}
	id = strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return r
		}
		return -1
	}, id)
	if key, ok := numberKey(id); ok { // a UUID without its hyphens may be a number
		return key
	}
	return id
}

func numberKey(s string) (string, bool) {
	if s == "" || s[0] > '9' || !number.MatchString(s) {
		return "", false
	}
	n, ok := new(big.Rat).SetString(s)
	if !ok {
		return "", false
	}
	return n.RatString(), true
}
