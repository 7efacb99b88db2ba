package websocket

// ValidText validates a text in chunks. It returns the length of the valid prefix, and whether
// the whole text is valid UTF-8.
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
