package safefile

import (
	"bytes"
	"io/fs"
	"unicode"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/platform/textenc"
)

// Decode returns the content of a key file as UTF-8 without a byte order mark if it is text,
// and unchanged if it is binary. Random bytes can start like a byte order mark, so a byte order
// mark alone does not prove that it is text.
func Decode(content []byte) ([]byte, error) {
	// UTF-16 and UTF-32 have zero bytes in every ASCII character, line breaks included.
	wide := 3*bytes.Count(content, []byte{0}) >= len(content) ||
		bytes.HasSuffix(content, []byte("\n\x00")) || bytes.HasSuffix(content, []byte("\x00\n"))
	if !wide && !bytes.HasPrefix(content, []byte(textenc.BOM)) {
		return content, nil
	}
	plain, err := textenc.Decode(content)
	if err != nil {
		return nil, err
	}
	isBinary := func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }
	if !utf8.Valid(plain) || bytes.ContainsFunc(plain, isBinary) {
		return content, nil
	}
	return plain, nil
}

func readDecoded(path string, forbidden fs.FileMode) ([]byte, error) {
	content, err := readFile(path, forbidden)
	if err != nil {
		return nil, err
	}
	if content, err = Decode(content); err != nil {
		return nil, &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return content, nil
}
