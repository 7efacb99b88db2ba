package websocket

// ValidText feeds a text in pieces; it says how many bytes can be UTF-8, and whether
// all of it is.
func ValidText(chunks ...[]byte) (n int, whole bool) {
	var s utf8Validator
	for _, chunk := range chunks {
		valid := s.validPrefix(chunk)
		n += valid
		if valid < len(chunk) {
			return n, false
		}
	}
	return n, s.missing == 0
}

// Inflate returns the content of a compressed message.
var Inflate = inflate
