package redact

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// minValueBytes is the length below which a value is too likely to occur in ordinary text.
const minValueBytes = 6

// A key's token is recognized by its form too, because it may be created or rotated later.
const (
	tokenPrefix                  = "swk_"
	minTokenBytes, maxTokenBytes = len(tokenPrefix) + 24, 256
)

// Secrets hides known values, and keys' tokens, in text that is about to be published. Unlike
// Credentials, it leaves all other text alone. After the last Add it is safe for concurrent use.
type Secrets struct {
	byFirstByte [256][][]byte
	beginnings  [256][256]bool // the first two bytes, which rule out most positions
	shortest    int
}

// NewSecrets returns a set that hides only keys' tokens.
func NewSecrets() *Secrets {
	s := &Secrets{shortest: minTokenBytes}
	s.beginnings[tokenPrefix[0]][tokenPrefix[1]] = true
	return s
}

// Add hides a value of any length, and each of its lines that is not trivial, as they are and as
// JSON, URLs and shells escape them. Surrounding white space does not count.
func (s *Secrets) Add(value string) {
	value = strings.TrimSpace(value)
	forms := escapedForms(value)
	for line := range strings.FieldsFuncSeq(value, func(r rune) bool { return r == '\n' || r == '\r' }) {
		if line = strings.TrimSpace(line); line != value && !isTrivial(line) {
			forms = append(forms, escapedForms(line)...)
		}
	}
	for _, form := range forms {
		if form == "" || slices.ContainsFunc(s.byFirstByte[form[0]], func(known []byte) bool { return string(known) == form }) {
			continue
		}
		s.byFirstByte[form[0]] = append(s.byFirstByte[form[0]], []byte(form))
		s.shortest = min(s.shortest, len(form))
		for second := range 256 {
			if len(form) == 1 || form[1] == byte(second) {
				s.beginnings[form[0]][second] = true
			}
		}
	}
}

// AddUnlessTrivial is Add, except for values such as 1 or true.
func (s *Secrets) AddUnlessTrivial(value string) {
	if !isTrivial(strings.TrimSpace(value)) {
		s.Add(value)
	}
}

var settingWords = []string{"always", "default", "disable", "disabled", "enable", "enabled", "optional", "required", "undefined"}

func isTrivial(value string) bool {
	return len(value) < minValueBytes || slices.Contains(settingWords, strings.ToLower(value))
}

var (
	unescapeHTML   = strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&")
	inDoubleQuotes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`")
	shellSpecial   = regexp.MustCompile("[][ !\"$&'()*,;<>?\\\\^`{|}]")
)

func escapedForms(value string) []string {
	unquoted := func(s string) string { return s[1 : len(s)-1] }
	encoded, _ := json.Marshal(value) // strings always encode
	inJSON := unescapeHTML.Replace(unquoted(string(encoded)))
	return []string{
		value,
		inJSON,
		unquoted(string(encoded)), // by Go
		asciiJSON(inJSON),         // by Python
		strings.ReplaceAll(asciiJSON(inJSON), "/", `\/`), // by PHP
		unquoted(strconv.Quote(value)),
		url.QueryEscape(value),
		strings.ReplaceAll(url.QueryEscape(value), "+", "%20"),
		strings.ReplaceAll(value, "'", `'\''`),      // by bash's set -x
		strings.ReplaceAll(value, "'", `'"'"'`),     // by dash's set
		inDoubleQuotes.Replace(value),               // by export -p
		shellSpecial.ReplaceAllString(value, `\$0`), // by printf %q
		ansiQuoted(value),
	}
}

func asciiJSON(text string) string {
	var b strings.Builder
	for _, unit := range utf16.Encode([]rune(text)) {
		if unit < utf8.RuneSelf {
			b.WriteByte(byte(unit))
		} else {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}

// ansiQuoted returns text as bash writes it inside $'…' in the C locale.
func ansiQuoted(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		if c < utf8.RuneSelf {
			quoted := strconv.QuoteRune(rune(c))
			b.WriteString(quoted[1 : len(quoted)-1])
		} else {
			fmt.Fprintf(&b, `\%03o`, c)
		}
	}
	return b.String()
}

// match returns the length of the longest secret that text begins with, and whether more text
// could make a longer one.
func (s *Secrets) match(text []byte) (length int, incomplete bool) {
	for _, secret := range s.byFirstByte[text[0]] {
		if bytes.HasPrefix(text, secret) {
			length = max(length, len(secret))
		} else if bytes.HasPrefix(secret, text) {
			incomplete = true
		}
	}
	n := min(len(text), len(tokenPrefix))
	if length >= minTokenBytes || string(text[:n]) != tokenPrefix[:n] {
		return length, incomplete
	}
	for n < min(len(text), maxTokenBytes) && isTokenByte(text[n]) {
		n++
	}
	if n >= minTokenBytes {
		length = n
	}
	return length, incomplete || n == len(text)
}

func isTokenByte(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '_' || c == '-'
}

// Text replaces each secret with Hidden. Call it before the text is cut to a limit.
func (s *Secrets) Text(text string) string {
	stream := Stream{secrets: s, pending: []byte(text)}
	return string(stream.End())
}

var jsonScalar = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*`)

// JSON applies Text to each string, name and number of a document, however it is escaped there.
func (s *Secrets) JSON(document string) string {
	return jsonScalar.ReplaceAllStringFunc(document, func(scalar string) string {
		text := scalar
		_ = json.Unmarshal([]byte(scalar), &text) // a number stays as it is written
		masked := s.Text(text)
		if masked == text {
			return scalar
		}
		encoded, _ := json.Marshal(masked) // strings always encode
		return string(encoded)
	})
}

// ID replaces an id that contains a secret with a hash, so that different ids stay different.
// It is only for secrets that are too random to guess.
func (s *Secrets) ID(id string) string {
	if s.Text(id) == id {
		return id
	}
	return fmt.Sprintf("hidden-%.12x", sha256.Sum256([]byte(id)))
}
