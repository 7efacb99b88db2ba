package strictjson

import "encoding/json"

// BorrowText is like Text, but returns a part of raw if that has no escapes.
func BorrowText(raw json.RawMessage) (text []byte, ok bool) {
	if isUnescapedASCII(raw) {
		return raw[1 : len(raw)-1], true
	}
	s, ok := Text(raw)
	return []byte(s), ok
}
