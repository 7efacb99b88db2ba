package redact

import (
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/termtext"
)

const (
	escape = 0x1b
	// maxCodeBytes is the most that terminal codes may take between two bytes of a secret.
	maxCodeBytes = 1 << 10
)

// A key's token is recognized by its form too, because it may be created or rotated later.
const (
	tokenPrefix                  = "swk_"
	minTokenBytes, maxTokenBytes = len(tokenPrefix) + 24, 256
)

// linkPrefix is the header of a read-only link's JWT. See package sharelink.
const linkPrefix = "eyJhbGciOiJIUzI1NiIsInR5cCI6Imxpbmsrand0In0."

// secret is one text to hide.
type secret struct {
	characters []*character
	variables  []string // those that it comes from
}

// match says how the beginning of a text compares with a secret.
type match struct {
	length     int  // of the text that is the secret; 0 if it is not
	incomplete bool // more text could make it the secret, or a longer one
	begun      int  // the characters of the secret that an incomplete text has
}

func (m *match) merge(other match) {
	*m = match{max(m.length, other.length), m.incomplete || other.incomplete, max(m.begun, other.begun)}
}

// match follows all spellings at once, because one can be the beginning of another.
func (s *secret) match(text []byte) (m match) {
	var first, second [4]int
	ends := first[:1] // the offsets at which the characters so far can end
	next := second[:0]
	for i, c := range s.characters {
		for _, at := range ends {
			for _, spelling := range c.spellings {
				switch end, found := skipSpelling(text, at, spelling, c.anyCase); {
				case found && !slices.Contains(next, end):
					next = append(next, end)
				case !found && end == len(text):
					m.incomplete = true
					m.begun = i
				}
			}
		}
		if len(next) == 0 {
			return m
		}
		ends, next = next, ends
		next = next[:0]
	}
	m.length = slices.Max(ends)
	return m
}

// skipSpelling returns the offset after the spelling, or else where the text differs or ends.
func skipSpelling(text []byte, at int, spelling string, anyCase bool) (end int, found bool) {
	for i := range len(spelling) {
		if spelling[i] != escape {
			at = skipCodes(text, at)
		}
		if at == len(text) {
			return at, false
		}
		c := text[at]
		if anyCase && 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != spelling[i] {
			return at, false
		}
		at++
	}
	return at, true
}

// skipCodes returns the offset after the terminal codes at an offset. A reader does not see them.
func skipCodes(text []byte, at int) int {
	if at == len(text) || text[at] != escape {
		return at
	}
	if n := termtext.SequencesLength(text[at:min(len(text), at+maxCodeBytes)]); n < maxCodeBytes {
		return at + n
	}
	return at
}

// matchToken matches a prefix, and the letters, digits and given punctuation after it.
func matchToken(text []byte, prefix, punctuation string) (m match) {
	end, found := skipSpelling(text, 0, prefix, false)
	if !found {
		return match{incomplete: end == len(text)}
	}
	n := len(prefix)
	for ; n < maxTokenBytes; n++ {
		at := skipCodes(text, end)
		if at == len(text) {
			m.incomplete = true
			m.begun = n
			break
		}
		if c := text[at]; !isAlphanumeric(c) && strings.IndexByte(punctuation, c) < 0 {
			break
		}
		end = at + 1
	}
	if n >= minTokenBytes {
		m.length = end
	}
	return m
}
