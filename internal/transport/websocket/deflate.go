package websocket

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"sync"

	"github.com/gobwas/ws"
	"github.com/klauspost/compress/flate"
)

// MinDeflateBytes is the size below which a message is not compressed: without the context
// of earlier messages, it would save little.
const MinDeflateBytes = 512

const (
	// rsv1 marks the first frame of a compressed message (RFC 7692, section 6).
	rsv1 = 0x40
	// flushTail ends a flushed DEFLATE stream, and is not sent (RFC 7692, section 7.2.1).
	flushTail = "\x00\x00\xff\xff"
	// storedHeaderBytes precede the data of a stored block (RFC 1951, section 3.2.4).
	storedHeaderBytes = 5
)

type deflater struct {
	w   *flate.Writer
	out bytes.Buffer
}

var deflaters = sync.Pool{New: func() any {
	d := &deflater{}
	d.w, _ = flate.NewWriter(&d.out, flate.DefaultCompression) // fails on a bad level only
	return d
}}

// AppendDeflated appends the compressed concatenation of the parts, as a body for
// AppendDeflatedFrame. It appends nothing if they are small or do not get smaller.
func AppendDeflated(dst []byte, parts ...[]byte) []byte {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	if size < MinDeflateBytes {
		return dst
	}
	d := deflaters.Get().(*deflater)
	defer deflaters.Put(d)
	d.out.Reset()
	d.w.Reset(&d.out)
	for _, part := range parts {
		_, _ = d.w.Write(part) // a bytes.Buffer does not fail
	}
	_ = d.w.Flush()
	body := bytes.TrimSuffix(d.out.Bytes(), []byte(flushTail))
	if len(body)+storedHeaderBytes >= size {
		return dst
	}
	return append(dst, body...)
}

// AppendDeflatedFrame appends a compressed message that inflates to prefix followed by the
// content of body, which AppendDeflated has made. The prefix goes into stored blocks, to
// which the body does not refer: sockets with different prefixes share one body.
func AppendDeflatedFrame(dst []byte, op ws.OpCode, prefix, body []byte) []byte {
	blocks := (len(prefix) + math.MaxUint16 - 1) / math.MaxUint16
	length := blocks*storedHeaderBytes + len(prefix) + len(body)
	start := len(dst)
	dst = AppendHeader(slices.Grow(dst, MaxHeaderBytes+length), op, length)
	dst[start] |= rsv1
	for block := range slices.Chunk(prefix, math.MaxUint16) {
		dst = append(dst, 0) // stored, not final
		dst = binary.LittleEndian.AppendUint16(dst, uint16(len(block)))
		dst = binary.LittleEndian.AppendUint16(dst, ^uint16(len(block)))
		dst = append(dst, block...)
	}
	return append(dst, body...)
}

// IsCompressed reports whether the client negotiated compression. It is safe to call from any
// goroutine.
func (c *Conn) IsCompressed() bool { return c.deflates }

// AppendMessage appends an unshared message for this client, compressed if that was negotiated
// and makes it smaller. It is safe to call from any goroutine.
func (c *Conn) AppendMessage(dst []byte, op ws.OpCode, payload []byte) []byte {
	if c.deflates {
		if body := AppendDeflated(nil, payload); len(body) > 0 {
			return AppendDeflatedFrame(dst, op, nil, body)
		}
	}
	return AppendFrame(slices.Grow(dst, MaxHeaderBytes+len(payload)), op, payload)
}
