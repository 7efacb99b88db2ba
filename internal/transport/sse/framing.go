package sse

import (
	"slices"
	"strconv"
)

// framing is how a response delimits its body. It is also the fan-out's variant of an event, so
// an event is framed once for all streams. The values are distinct from other transports' variants.
type framing uint8

const (
	// chunked sends each event as a chunk (RFC 9112, section 7.1). Without chunks, some clients
	// hold an event back until their buffer is full.
	chunked framing = 16
	// untilClose is for HTTP/1.0, which has no chunks. Many proxies speak it to their back ends.
	untilClose framing = 17
)

// variantTruncated is added to a framing for the variant that has only the truncated event.
const variantTruncated = 2

// frame makes b[start:] one piece of the body, in place if b has the capacity.
func (f framing) frame(b []byte, start int) []byte {
	if f != chunked || len(b) == start { // an empty chunk would end the body
		return b
	}
	var buf [18]byte
	size := append(strconv.AppendInt(buf[:0], int64(len(b)-start), 16), "\r\n"...)
	return append(slices.Insert(b, start, size...), "\r\n"...)
}

// end frames last, which may be empty, and ends the body.
func (f framing) end(last []byte) []byte {
	if f != chunked {
		return last
	}
	return append(f.frame(last, 0), "0\r\n\r\n"...)
}
