package websocket

// ValidText feeds a text in pieces; it says how many bytes can be UTF-8, and whether
// all of it is.
func ValidText(pieces ...[]byte) (n int, whole bool) {
	var s textState
	for _, piece := range pieces {
		valid := s.valid(piece)
		n += valid
		if valid < len(piece) {
			return n, false
		}
	}
	return n, s.missing == 0
}

// Inflate returns the content of a compressed message.
var Inflate = inflate
