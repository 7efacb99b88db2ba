package natsproto

import (
	"bytes"
	"iter"
	"maps"
	"slices"
)

// HeaderVersion is the first line of a header block (NATS ADR-4).
const HeaderVersion = "NATS/1.0\r\n"

// Header holds the "Name: value" lines of a header block, without the version line and the
// final empty line. Unlike a map, it needs no allocation to parse or pass on. Names are
// case-sensitive. No method modifies the bytes.
type Header []byte

// ParseHeader returns the lines of a header block, or false if the block is malformed. It
// agrees with nats.go, so a status code in the first line becomes the headers Status and
// Description. Otherwise the result shares the block's bytes. An empty block has no headers.
func ParseHeader(block []byte) (Header, bool) {
	if len(block) == 0 {
		return nil, true
	}
	first, lines, _ := cutLine(block)
	code, ok := bytes.CutPrefix(first, []byte("NATS/1.0"))
	for rest := lines; ok; {
		var line, next []byte
		if line, next, ok = cutLine(rest); ok && len(line) == 0 {
			return withStatus(lines[:len(lines)-len(rest)], code)
		}
		rest = next
		ok = ok && bytes.IndexByte(line, ':') >= 0
	}
	return nil, false
}

func withStatus(h Header, text []byte) (Header, bool) {
	const digits = 3
	if len(text) == 0 {
		return h, true
	}
	if text = bytes.TrimSpace(text); len(text) < digits {
		return nil, false
	}
	h = AppendField(slices.Clip(h), "Status", text[:digits])
	if description := bytes.TrimSpace(text[digits:]); len(description) > 0 {
		h = AppendField(h, "Description", description)
	}
	return h, true
}

// cutLine splits off a line that ends with LF or CR LF.
func cutLine(data []byte) (line, rest []byte, ok bool) {
	end := bytes.IndexByte(data, '\n')
	if end < 0 {
		return nil, nil, false
	}
	line = data[:end]
	rest = data[end+1:]
	if end > 0 && line[end-1] == '\r' {
		line = line[:end-1]
	}
	return line, rest, true
}

// AppendField appends one line. The name must not contain a colon, and neither argument may
// contain a line feed.
func AppendField[N, V string | []byte](h Header, name N, value V) Header {
	h = append(append(h, name...), ": "...)
	return append(append(h, value...), "\r\n"...)
}

// AppendFields appends the headers that nats.go has decoded, sorted by name.
func AppendFields(h Header, fields map[string][]string) Header {
	var buf [16]string
	names := slices.AppendSeq(buf[:0], maps.Keys(fields))
	slices.Sort(names)
	for _, name := range names {
		for _, value := range fields[name] {
			h = AppendField(h, name, value)
		}
	}
	return h
}

// All iterates over the names and values in order.
func (h Header) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for line, rest, ok := cutLine(h); ok; line, rest, ok = cutLine(rest) {
			colon := bytes.IndexByte(line, ':')
			if colon <= 0 {
				continue
			}
			start := colon + 1
			for start < len(line) && (line[start] == ' ' || line[start] == '\t') {
				start++
			}
			if !yield(line[:colon], line[start:]) {
				return
			}
		}
	}
}

// Value returns the first value of a header, or nil if there is none.
func (h Header) Value(name string) []byte {
	for n, value := range h.All() {
		if string(n) == name {
			return value
		}
	}
	return nil
}

// Get returns Value as a string.
func (h Header) Get(name string) string { return string(h.Value(name)) }

// Without returns a copy that lacks the named header.
func (h Header) Without(name string) Header { return h.appendWithout(make(Header, 0, len(h)), name) }

// With returns a copy in which the named header has this one value.
func (h Header) With(name, value string) Header {
	size := len(h) + len(name) + len(value) + len(": \r\n")
	return AppendField(h.appendWithout(make(Header, 0, size), name), name, value)
}

func (h Header) appendWithout(dst Header, name string) Header {
	for n, value := range h.All() {
		if string(n) != name {
			dst = AppendField(dst, n, value)
		}
	}
	return dst
}

// Pack copies the headers and a payload into one allocation. Empty headers become nil.
func (h Header) Pack(data []byte) (Header, []byte) {
	b := make([]byte, 0, len(h)+len(data))
	b = append(b, h...)
	b = append(b, data...)
	if len(h) == 0 {
		return nil, b
	}
	return b[:len(h):len(h)], b[len(h):]
}

// Map returns the headers as a map like nats.Header, or nil if there are none.
func (h Header) Map() map[string][]string {
	if len(h) == 0 {
		return nil
	}
	fields := map[string][]string{}
	for name, value := range h.All() {
		fields[string(name)] = append(fields[string(name)], string(value))
	}
	return fields
}

// String returns the lines as text.
func (h Header) String() string { return string(h) }

// AppendBlock appends the whole header block, or nothing if there are no headers.
func (h Header) AppendBlock(dst []byte) []byte {
	if len(h) == 0 {
		return dst
	}
	return append(append(append(dst, HeaderVersion...), h...), "\r\n"...)
}

// BlockBytes returns the number of bytes that AppendBlock appends.
func (h Header) BlockBytes() int {
	if len(h) == 0 {
		return 0
	}
	return len(HeaderVersion) + len(h) + len("\r\n")
}
