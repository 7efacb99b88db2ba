// Package textenc decodes text files that have a byte order mark, and detects invalid UTF-8. JSON
// decoders silently read invalid bytes as U+FFFD, which can make two names equal, so files,
// requests and command-line arguments are checked here first.
package textenc

import (
	"bytes"
	"fmt"
	"unicode/utf8"
)

// UTF8Error describes the first invalid byte in a text.
type UTF8Error struct {
	Line, Column int // 1-based; columns count characters
	Byte         byte
}

// Error implements error. It omits the line number, which the caller often knows more
// precisely.
func (e *UTF8Error) Error() string {
	return fmt.Sprintf("column %d: byte 0x%02x is not UTF-8", e.Column, e.Byte)
}

// Check returns the position of the first invalid byte, or nil if data is valid UTF-8.
func Check(data []byte) *UTF8Error {
	if utf8.Valid(data) {
		return nil
	}
	i := 0
	for i < len(data) {
		r, n := utf8.DecodeRune(data[i:])
		if r == utf8.RuneError && n == 1 {
			break
		}
		i += n
	}
	before := data[:i]
	line := before[bytes.LastIndexByte(before, '\n')+1:]
	return &UTF8Error{Line: 1 + bytes.Count(before, []byte{'\n'}), Column: 1 + utf8.RuneCount(line), Byte: data[i]}
}
