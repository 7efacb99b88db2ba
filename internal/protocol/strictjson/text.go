package strictjson

import (
	"encoding/json"
	"strings"
	"unicode/utf8"
)

// BorrowText is like Text, but returns a part of raw if that has no escapes.
func BorrowText(raw json.RawMessage) (text []byte, ok bool) {
	if isUnescapedASCII(raw) {
		return raw[1 : len(raw)-1], true
	}
	s, ok := Text(raw)
	return []byte(s), ok
}

// AppendText appends s as Encode would, without reflection.
func AppendText(dst []byte, s string) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	start := 0 // of what needs no escapes, and is not appended yet
	for i, r := range s {
		isInvalid := r == utf8.RuneError && !strings.HasPrefix(s[i:], string(utf8.RuneError))
		endsLine := r == '\u2028' || r == '\u2029'
		if r >= ' ' && r != '"' && r != '\\' && !isInvalid && !endsLine {
			continue
		}
		dst = append(dst, s[start:i]...)
		if short := strings.IndexRune("\"\\\b\f\n\r\t", r); short >= 0 {
			dst = append(dst, '\\', `"\bfnrt`[short])
		} else if isInvalid {
			dst = utf8.AppendRune(dst, utf8.RuneError)
		} else {
			dst = append(dst, '\\', 'u', hex[r>>12], hex[r>>8&0xf], hex[r>>4&0xf], hex[r&0xf])
		}
		start = i + 1
		if endsLine {
			start = i + utf8.RuneLen(r)
		}
	}
	return append(append(dst, s[start:]...), '"')
}
