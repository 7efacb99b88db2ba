package websocket

import (
	"bytes"
	"io"
	"sync"

	"github.com/klauspost/compress/flate"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// streamEnd is appended to a compressed message: the tail that the sender has removed, and
// an empty final block, at which the decompressor stops.
const streamEnd = flushTail + "\x01" + flushTail

// maxStreams bounds the final blocks in one message. More data may follow a final block
// (RFC 7692, section 7.2.1), but each costs a restart of the decompressor.
const maxStreams = 8

type inflater struct {
	r  io.ReadCloser
	in bytes.Reader
}

var inflaters = sync.Pool{New: func() any {
	f := &inflater{}
	f.r = flate.NewReader(&f.in)
	return f
}}

// inflate returns the content of a compressed message. It fails as soon as that exceeds
// maxBytes. It may append to message.
func inflate(message []byte, maxBytes int) ([]byte, error) {
	if len(message) == 0 {
		return nil, nil
	}
	f := inflaters.Get().(*inflater)
	defer inflaters.Put(f)
	f.in.Reset(append(message, streamEnd...))
	defer f.in.Reset(nil)
	var out bytes.Buffer
	for range maxStreams {
		err := f.r.(flate.Resetter).Reset(&f.in, out.Bytes())
		if err == nil {
			_, err = out.ReadFrom(io.LimitReader(f.r, int64(maxBytes+1-out.Len())))
		}
		if out.Len() > maxBytes {
			return nil, clienterr.End(clienterr.CloseFrameTooLong(int64(maxBytes)))
		}
		if err != nil {
			break
		}
		if f.in.Len() <= len(streamEnd) {
			return out.Bytes(), nil
		}
	}
	return nil, clienterr.End(clienterr.CloseInvalidFrame("compressed message cannot be inflated"))
}

// compressedMessage collects the frames of a compressed message. It is inflated when it is
// complete, so that a slow sender holds no decompressor.
type compressedMessage struct{ data []byte }

// maxCompressedBytes returns the size limit of a compressed message. It is lower before login.
func (c *Conn) maxCompressedBytes() int {
	if !c.loggedIn {
		return c.opts.MaxInflatedBytes / 4
	}
	return c.opts.MaxInflatedBytes
}

// feedCompressed inflates the collected message and passes it to the handler.
func (c *Conn) feedCompressed() error {
	data := c.compressed.data
	c.compressed = nil
	content, err := inflate(data, c.opts.MaxInflatedBytes)
	if err != nil {
		return err
	}
	return c.feed(content)
}
