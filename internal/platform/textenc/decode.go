package textenc

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// BOM is the byte order mark in UTF-8.
const BOM = "\ufeff"

// Errors of Decode and NewReader. They quote no content, which may be secret.
var (
	ErrBadUTF16 = errors.New("the text starts as UTF-16 but is not valid UTF-16: save it as UTF-8")
	ErrUTF32    = errors.New("the text is UTF-32: save it as UTF-8")
)

// Decode converts text, as editors and shells save it, to UTF-8 without a byte order mark. It
// recognizes UTF-16 by its byte order mark, or by two ASCII characters at the start. Other
// input is returned unchanged; use Check to find invalid UTF-8.
func Decode(data []byte) ([]byte, error) {
	return io.ReadAll(NewReader(bytes.NewReader(data)))
}

// NewReader is Decode for a stream. It blocks until it can tell the encoding, which takes two to
// four bytes.
func NewReader(r io.Reader) io.Reader {
	in := bufio.NewReader(r)
	head, err := in.Peek(2)
	if err == nil && (head[0] >= BOM[0] || head[0] == 0 || head[1] == 0) {
		head, err = in.Peek(4)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return &utf16Reader{err: err}
	}
	skip := func(mark string) bool {
		found := bytes.HasPrefix(head, []byte(mark))
		if found {
			_, _ = in.Discard(len(mark)) // cannot fail: the bytes are buffered
		}
		return found
	}
	switch {
	case skip("\xff\xfe\x00\x00"), skip("\x00\x00\xfe\xff"):
		return &utf16Reader{err: ErrUTF32}
	case skip("\xff\xfe"), startsWithASCII(head, binary.LittleEndian):
		return &utf16Reader{in: in, order: binary.LittleEndian}
	case skip("\xfe\xff"), startsWithASCII(head, binary.BigEndian):
		return &utf16Reader{in: in, order: binary.BigEndian}
	}
	skip(BOM)
	return in
}

func startsWithASCII(head []byte, order binary.ByteOrder) bool {
	isASCII := func(unit uint16) bool { return unit > 0 && unit < utf8.RuneSelf }
	return len(head) == 4 && isASCII(order.Uint16(head)) && isASCII(order.Uint16(head[2:]))
}

// utf16Reader converts UTF-16 to UTF-8. Unlike the decoder of golang.org/x/text it
// fails on an unpaired surrogate, because U+FFFD in its place could make two ids equal.
type utf16Reader struct {
	in      *bufio.Reader
	order   binary.ByteOrder
	decoded []byte // not yet read
	err     error  // returned after decoded
}

func (r *utf16Reader) Read(p []byte) (int, error) {
	for r.err == nil && len(r.decoded) < len(p) {
		if len(r.decoded) > 0 && r.in.Buffered() < 2 {
			break // the next read of a pipe may block
		}
		var c rune
		c, r.err = r.readRune()
		if r.err == nil {
			r.decoded = utf8.AppendRune(r.decoded, c)
		}
	}
	if len(r.decoded) == 0 {
		return 0, r.err
	}
	n := copy(p, r.decoded)
	r.decoded = r.decoded[n:]
	return n, nil
}

func (r *utf16Reader) readRune() (rune, error) {
	first, err := r.readUnit()
	if err != nil || !utf16.IsSurrogate(first) {
		return first, err
	}
	second, err := r.readUnit()
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	c := utf16.DecodeRune(first, second)
	if c == unicode.ReplacementChar {
		return 0, ErrBadUTF16
	}
	return c, nil
}

func (r *utf16Reader) readUnit() (rune, error) {
	var unit [2]byte
	_, err := io.ReadFull(r.in, unit[:])
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = ErrBadUTF16
	}
	return rune(r.order.Uint16(unit[:])), err
}
