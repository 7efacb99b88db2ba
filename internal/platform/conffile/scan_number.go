package conffile

import (
	"math"
	"strconv"
	"strings"
	"unicode"
)

// number scans a value that starts with a digit, which may turn out to be a size, a date, an
// address or a word.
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

// size reports an unknown unit, or a size that would overflow in the parser. unit is lower case
// and starts with k, m, g, t, p or e.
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
		return // the parser reports this
	}
	for range 1 + strings.IndexByte("kmgtpe", unit[0]) {
		if n > math.MaxInt64/step || n < math.MinInt64/step {
			s.visitor.BadSize(s.line, "the number here is too large with its unit: stay below 8EB")
			return
		}
		n *= step
	}
}
