package conffile

import (
	"math"
	"strconv"
	"strings"
	"unicode"
)

// number scans what begins with a digit: that may be a size, a date, an address or a
// word in the end.
func (s *scanner) number() {
	start := s.pos
	negative := s.peek() == '-'
	s.next()
	s.skip(unicode.IsDigit)
	switch r := s.peek(); {
	case r == '-' && !negative && s.pos-start == len("2006"):
		s.pos = min(len(s.text), s.pos+len("-01-02T15:04:05Z"))
	case r == '.':
		s.next()
		s.skip(unicode.IsDigit)
		if s.peek() == '.' {
			s.skip(func(r rune) bool { return unicode.IsDigit(r) || r == '.' || r == ':' || r == '-' })
		}
	case strings.ContainsRune("kKmMgGtTpPeE", r) && r != eof:
		unit := s.pos
		s.next()
		s.skip(func(r rune) bool { return strings.ContainsRune("bBiI", r) && r != eof })
		if next := s.peek(); next == eof || endsValue(next) {
			s.size(s.text[start:unit], strings.ToLower(s.text[unit:s.pos]))
		} else {
			s.word()
		}
	case !negative && !endsValue(r):
		s.next()
		s.word()
	}
}

// size tells of a unit that the parser does not know, and of a product that overflows there.
// The unit is in lower case, and begins with one of k, m, g, t, p and e.
func (s *scanner) size(digits, unit string) {
	var step int64
	switch unit[1:] {
	case "":
		step = 1000
	case "b", "i", "ib":
		step = 1024
	default:
		s.visitor.BadSize(s.line, "the number here has an unknown unit: write it like 64KB, 1MB or 2GB")
		return
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		return // the parser tells
	}
	for range 1 + strings.IndexByte("kmgtpe", unit[0]) {
		if n > math.MaxInt64/step || n < math.MinInt64/step {
			s.visitor.BadSize(s.line, "the number here is too large with its unit: stay below 8EB")
			return
		}
		n *= step
	}
}
