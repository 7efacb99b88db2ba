package strictjson

import "bytes"

// lineBreaks are the characters of a JSON text at which a reader may split lines. The first two
// can occur only between tokens. The others can occur only in strings; Python's requests and
// httpx split at them.
var lineBreaks = []struct{ character, replacement []byte }{
	{[]byte("\n"), []byte(" ")},
	{[]byte("\r"), []byte(" ")},
	{[]byte("\u0085"), []byte(`\u0085`)},
	{[]byte("\u2028"), []byte(`\u2028`)},
	{[]byte("\u2029"), []byte(`\u2029`)},
}

// MaxOneLineGrowth is the largest factor by which OneLine lengthens a text.
const MaxOneLineGrowth = 3

// OneLine returns a JSON text with the same value and no line breaks. It does not modify data.
func OneLine(data []byte) []byte {
	for _, b := range lineBreaks {
		if bytes.IndexByte(data, b.character[0]) >= 0 && bytes.Contains(data, b.character) {
			data = bytes.ReplaceAll(data, b.character, b.replacement)
		}
	}
	return data
}
