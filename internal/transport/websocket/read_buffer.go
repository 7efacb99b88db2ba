package websocket

import (
	"bufio"
	"errors"
	"io"
	"sync"
)

const (
	// ReadBufferSize is the size of a pooled buffer in bytes, and the most that Peek can return.
	ReadBufferSize = 4096
	// smallSize is the size of the array used while waiting for input. It fits a WebSocket
	// ping, pong or frame header.
	smallSize = 32
	// maxEmptyReads is how many consecutive reads may return neither data nor an error.
	maxEmptyReads = 100
)

var buffers = sync.Pool{New: func() any { return new([ReadBufferSize]byte) }}

// ReadBuffer is a subset of bufio.Reader for connections that are idle most of the time.
//
// With thousands of connections, a 4 KiB bufio.Reader each would dominate their memory.
// A ReadBuffer waits for input with a small array of its own. For larger input it borrows a
// buffer from a pool, and returns it as soon as it is empty.
//
// It is not safe for concurrent use.
type ReadBuffer struct {
	src     io.Reader
	initial *bufio.Reader         // wraps src; used for the first read, then nil
	unread  []byte                // buffered bytes; points into initial, small or large
	large   *[ReadBufferSize]byte // from the pool; nil while small suffices
	small   [smallSize]byte
}

// NewReadBuffer returns a ReadBuffer for the bytes buffered in in, followed by src, which is in's underlying
// reader. in may be nil. The ReadBuffer takes ownership of in: it reuses that buffer for the first
// read and then drops it.
func NewReadBuffer(in *bufio.Reader, src io.Reader) *ReadBuffer {
	switch {
	case in == nil:
		return &ReadBuffer{src: src}
	case in.Size() > ReadBufferSize:
		return &ReadBuffer{src: io.MultiReader(io.LimitReader(in, int64(in.Buffered())), src)}
	case in.Buffered() == 0:
		return &ReadBuffer{src: src, initial: in}
	}
	buffered, _ := in.Peek(in.Buffered()) // peeking buffered bytes cannot fail
	return &ReadBuffer{src: src, unread: buffered}
}

// moveToLarge moves the unread bytes to the start of a pooled buffer.
func (r *ReadBuffer) moveToLarge() {
	if r.large == nil {
		r.large = buffers.Get().(*[ReadBufferSize]byte)
	}
	r.unread = r.large[:copy(r.large[:], r.unread)]
}

// release returns the pooled buffer if it is empty.
func (r *ReadBuffer) release() {
	if len(r.unread) > 0 {
		return
	}
	r.unread = nil
	if r.large != nil {
		buffers.Put(r.large)
		r.large = nil
	}
}

// Buffered returns the number of bytes available without a read.
func (r *ReadBuffer) Buffered() int { return len(r.unread) }

// Peek returns the next n bytes without consuming them. They are valid until the next call. If
// it returns fewer, it also returns the read error, and the next Peek continues. It returns
// bufio.ErrBufferFull if n exceeds ReadBufferSize.
func (r *ReadBuffer) Peek(n int) ([]byte, error) {
	if n > ReadBufferSize {
		return r.unread, bufio.ErrBufferFull
	}
	for empty := 0; len(r.unread) < n; {
		before := len(r.unread)
		if err := r.fill(); err != nil && len(r.unread) < n {
			return r.unread, err
		}
		if len(r.unread) > before {
			empty = 0
			continue
		}
		empty++
		if empty == maxEmptyReads {
			return r.unread, io.ErrNoProgress
		}
	}
	return r.unread[:n], nil
}

// fill performs one read into the buffer.
func (r *ReadBuffer) fill() error {
	r.release()
	switch {
	case len(r.unread) > 0:
	case r.initial != nil:
		_, err := r.initial.Peek(1)
		if n := r.initial.Buffered(); n > 0 {
			r.unread, _ = r.initial.Peek(n)
			r.initial = nil
		}
		return err
	default:
		n, err := r.src.Read(r.small[:])
		r.unread = r.small[:n]
		return err
	}
	r.moveToLarge()
	before := len(r.unread)
	n, err := r.src.Read(r.large[before:])
	r.unread = r.large[:before+n]
	return err
}

// Discard skips up to n buffered bytes and returns the number skipped. It never reads.
func (r *ReadBuffer) Discard(n int) (int, error) {
	if n < 0 {
		return 0, bufio.ErrNegativeCount
	}
	discarded := min(n, len(r.unread))
	r.unread = r.unread[discarded:]
	r.release()
	if discarded < n {
		return discarded, errShort
	}
	return discarded, nil
}

var errShort = errors.New("cannot discard more bytes than are buffered")

// Read implements io.Reader.
func (r *ReadBuffer) Read(b []byte) (int, error) {
	if len(r.unread) == 0 {
		return r.src.Read(b)
	}
	n := copy(b, r.unread)
	r.unread = r.unread[n:]
	r.release()
	return n, nil
}
