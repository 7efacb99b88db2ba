package websocket

import (
	"encoding/binary"
	"fmt"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// checkClose validates the body of a close frame (RFC 6455, section 5.5.1) and returns how to
// close in response.
func checkClose(body []byte) clienterr.CloseReason {
	switch {
	case len(body) == 0:
		return clienterr.CloseNormal()
	case len(body) == 1:
		return clienterr.CloseInvalidFrame("close frame has a truncated close code")
	}
	if code := binary.BigEndian.Uint16(body); !isValidCloseCode(code) {
		return clienterr.CloseInvalidFrame(fmt.Sprintf("close code %d is not allowed", code))
	}
	if !utf8.Valid(body[2:]) {
		return clienterr.CloseNotUTF8()
	}
	return clienterr.CloseNormal()
}

// isValidCloseCode reports whether code may appear in a close frame (RFC 6455, section 7.4, and
// the IANA registry). Codes reserved for local use (1005, 1006, 1015) and unassigned codes may
// not.
func isValidCloseCode(code uint16) bool {
	switch {
	case code >= 1000 && code <= 1003, code >= 1007 && code <= 1014:
		return true
	}
	return code >= 3000 && code <= 4999
}

// utf8Validator incrementally checks that a text message is valid UTF-8 (RFC 6455, section
// 8.1). The zero value is at a character boundary.
type utf8Validator struct {
	missing int  // bytes still needed for the current character
	lo, hi  byte // valid range of the next byte
}

// validPrefix consumes the next chunk of the message, and returns the number of bytes before
// the first invalid one.
func (v *utf8Validator) validPrefix(chunk []byte) int {
	for i, b := range chunk {
		switch {
		case v.missing > 0:
			if b < v.lo || b > v.hi {
				return i
			}
			v.missing--
			v.lo = 0x80
			v.hi = 0xBF
		case b < utf8.RuneSelf:
		case !v.startRune(b):
			return i
		}
	}
	return len(chunk)
}

// startRune handles the first byte of a multi-byte character (RFC 3629, section 4). It
// restricts the next byte to exclude surrogates, out-of-range values and overlong encodings.
func (v *utf8Validator) startRune(b byte) bool {
	v.lo = 0x80
	v.hi = 0xBF
	switch {
	case b >= 0xC2 && b <= 0xDF:
		v.missing = 1
	case b >= 0xE0 && b <= 0xEF:
		v.missing = 2
	case b >= 0xF0 && b <= 0xF4:
		v.missing = 3
	default:
		return false
	}
	switch b {
	case 0xE0:
		v.lo = 0xA0
	case 0xED:
		v.hi = 0x9F
	case 0xF0:
		v.lo = 0x90
	case 0xF4:
		v.hi = 0x8F
	}
	return true
}
