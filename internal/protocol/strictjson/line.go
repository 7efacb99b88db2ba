package strictjson

import "bytes"

// OneLine replaces the line breaks of a JSON text, which can occur only between its tokens, with
// spaces. It does not modify data.
func OneLine(data []byte) []byte {
	if bytes.IndexByte(data, '\n') < 0 && bytes.IndexByte(data, '\r') < 0 {
		return data
	}
	line := bytes.Clone(data)
	for i, c := range line {
		if c == '\n' || c == '\r' {
			line[i] = ' '
		}
	}
	return line
}
