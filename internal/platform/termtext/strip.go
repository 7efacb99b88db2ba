package termtext

import "strings"

const (
	escape = 0x1b
	bell   = 0x07
	// maxSequenceBytes keeps a sequence that never ends from hiding the text after it.
	maxSequenceBytes = 4 << 10
)

type stripState uint8

const (
	inText stripState = iota
	afterEscape
	inEscape  // after an intermediate byte, as in ESC ( B
	inControl // after ESC [
	inString  // a title, a link or a device's data
)

// Stripper removes the escape sequences of ECMA-48 from text that arrives in pieces, and keeps
// everything else. It holds no text back. The zero value is ready to use.
type Stripper struct {
	state   stripState
	length  int    // of the current sequence
	control []byte // the current control sequence so far, after ESC [
}

// Next returns the piece without the bytes that belong to a sequence.
func (s *Stripper) Next(piece string) string {
	return s.Replace(piece, func([]byte) string { return "" })
}

// shortControls has the control sequences with the effect of ESC 7, ESC 8 and ESC M: save the cursor,
// restore it, and move it up.
var shortControls = map[byte]string{'7': "s", '8': "u", 'M': "A"}

// Replace is like Next, but puts the result of with in place of each control sequence. Those set
// colours, move the cursor and erase. with gets what follows ESC [.
func (s *Stripper) Replace(piece string, with func(control []byte) string) string {
	if s.state == inText && strings.IndexByte(piece, escape) < 0 {
		return piece
	}
	kept := make([]byte, 0, len(piece))
	for _, b := range []byte(piece) {
		before := s.state
		switch {
		case !s.consume(b):
			kept = append(kept, b)
		case before == afterEscape && shortControls[b] != "":
			kept = append(kept, with([]byte(shortControls[b]))...)
		case before != inControl:
			s.control = s.control[:0]
		case s.state == inControl:
			s.control = append(s.control, b)
		case s.state == inText:
			s.control = append(s.control, b)
			kept = append(kept, with(s.control)...)
		}
	}
	return string(kept)
}

// consume reports whether b belongs to a sequence.
func (s *Stripper) consume(b byte) bool {
	state := s.state
	s.state = inText
	s.length++
	switch {
	case b == escape: // also the first half of a string's terminator
		s.state = afterEscape
		s.length = 0
	case state == inText, b == '\n', s.length > maxSequenceBytes && b&0xc0 != 0x80: // not within a character
		return false
	case state == inString:
		if b != bell {
			s.state = inString
		}
	case b < ' ' || b > '~':
		return false
	case state == afterEscape && b == '[', state == inControl && b < '@':
		s.state = inControl
	case state == afterEscape && strings.IndexByte("]PX^_", b) >= 0:
		s.state = inString
	case b < '0':
		s.state = inEscape
	}
	return true
}

// Strip removes the escape sequences from a complete text.
func Strip(text string) string { return new(Stripper).Next(text) }

// SequencesLength returns how many bytes at the beginning of text belong to escape sequences.
func SequencesLength(text []byte) int {
	var s Stripper
	for i, b := range text {
		if !s.consume(b) {
			return i
		}
	}
	return len(text)
}
