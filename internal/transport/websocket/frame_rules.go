package websocket

import (
	"encoding/binary"
	"fmt"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// checkClose looks at the body of a close frame (RFC 6455, section 5.5.1) and says
// how to answer it.
func checkClose(body []byte) clienterr.Closing {
	switch {
	case len(body) == 0:
		return clienterr.CloseDone()
	case len(body) == 1:
		return clienterr.CloseFrame("close frame has a truncated close code")
	}
	if code := binary.BigEndian.Uint16(body); !isValidCloseCode(code) {
		return clienterr.CloseFrame(fmt.Sprintf("close code %d is not allowed", code))
	}
	if !utf8.Valid(body[2:]) {
		return clienterr.CloseNotUTF8()
	}
	return clienterr.CloseDone()
}

// mayBeSent is true for the close codes that may stand in a frame (RFC 6455,
// section 7.4, and the registry that it opens): not those for what no frame said
// (1005, 1006, 1015), nor those that nobody has given a meaning.
func isValidCloseCode(code uint16) bool {
	switch {
	case code >= 1000 && code <= 1003, code >= 1007 && code <= 1014:
		return true
	}
	return code >= 3000 && code <= 4999
}

// textState is where a text message stands, which must be UTF-8 (RFC 6455, section
// 8.1). The zero value is between two characters.
type utf8Validator struct {
	missing int  // bytes of the character that is under way
	lo, hi  byte // what the next of them may be
}

// valid returns how many bytes of the piece, which goes on where the last one
// ended, can be UTF-8: all of them, or those before the first that cannot.
func (s *utf8Validator) validPrefix(chunk []byte) int {
	for i, b := range chunk {
		switch {
		case s.missing > 0:
			if b < s.lo || b > s.hi {
				return i
			}
			s.missing--
			s.lo, s.hi = 0x80, 0xBF
		case b < utf8.RuneSelf:
		case !s.startRune(b):
			return i
		}
	}
	return len(chunk)
}

// begin takes the first byte of a character of several (RFC 3629, section 4): what
// may follow leaves out surrogates, what is too large, and what has a shorter form.
func (s *utf8Validator) startRune(b byte) bool {
	s.lo, s.hi = 0x80, 0xBF
	switch {
	case b >= 0xC2 && b <= 0xDF:
		s.missing = 1
	case b >= 0xE0 && b <= 0xEF:
		s.missing = 2
	case b >= 0xF0 && b <= 0xF4:
		s.missing = 3
	default:
		return false
	}
	switch b {
	case 0xE0:
		s.lo = 0xA0
	case 0xED:
		s.hi = 0x9F
	case 0xF0:
		s.lo = 0x90
	case 0xF4:
		s.hi = 0x8F
	}
	return true
}
