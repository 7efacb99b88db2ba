package textenc

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// BOM is the byte order mark in UTF-8.
const BOM = "\ufeff"

// Errors of Decode and NewReader. They quote no content, which may be secret.
var (
	ErrBadUTF16 = errors.New("the text starts as UTF-16 but is not valid UTF-16: save it as UTF-8")
	ErrWide     = errors.New("the text has zero bytes, like UTF-32, or UTF-16 without a byte order mark: save it as UTF-8")
)

// Decode converts text with a byte order mark to UTF-8 without one. Other input is returned
// unchanged; use Check to find invalid UTF-8. An unpaired surrogate becomes U+FFFD, which no id may have.
func Decode(data []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	lacksLastByte := len(data)%2 == 1 && bytes.HasSuffix(text, []byte("\ufffd")) && !utf8.Valid(data)
	switch {
	case lacksLastByte:
		return nil, ErrBadUTF16
	case startsWide(text):
		return nil, ErrWide
	}
	return text, err
}

// NewReader is Decode for a stream. It blocks until the stream has begun.
func NewReader(r io.Reader) (io.Reader, error) {
	in := bufio.NewReader(r)
	head, err := in.Peek(1)
	if err == nil && head[0] >= BOM[0] { // the decoder waits for three bytes, which a pipe's first line may not have
		in = bufio.NewReader(transform.NewReader(in, unicode.BOMOverride(transform.Nop)))
		_, err = in.Peek(1)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if head, _ = in.Peek(in.Buffered()); startsWide(head) {
		return nil, ErrWide
	}
	return in, nil
}

// startsWide reports whether text begins with the mark of UTF-32BE, or every other one of its first four
// bytes is zero. Read as UTF-8, it would silently be another secret, or hide a secret from redaction.
func startsWide(text []byte) bool {
	if len(text) < 4 {
		return false
	}
	isZero := func(i int) bool { return text[i] == 0 }
	if string(text[:4]) == "\x00\x00\xfe\xff" {
		return true
	}
	return isZero(0) != isZero(1) && isZero(0) == isZero(2) && isZero(1) == isZero(3)
}
