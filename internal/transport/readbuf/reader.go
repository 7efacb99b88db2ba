// Package readbuf is a buffered reader for connections that are idle most of the time.
//
// With thousands of connections, a 4 KiB bufio.Reader each would dominate their memory.
// A Reader waits for input with a small array of its own. For larger input it borrows a
// buffer from a pool, and returns it as soon as it is empty.
package readbuf

import (
	"bufio"
	"errors"
	"io"
	"sync"
)

const (
	// Size is that of a buffer, in bytes: what Peek can return.
	Size = 4096
	// few is what is waited for. A ping, a pong and a header of a WebSocket fit.
	smallSize = 32
	// maxEmptyReads is how often a Read may return neither bytes nor an error.
	maxEmptyReads = 100
)

var buffers = sync.Pool{New: func() any { return new([Size]byte) }}

// Reader reads a connection. It is a bufio.Reader as far as it goes, and like that
// not safe for concurrent use.
type Reader struct {
	src     io.Reader
	initial *bufio.Reader // reads from, until there is something; then nil
	unread  []byte        // what was read and not taken: of first, of small, or of large
	large   *[Size]byte   // of the pool; nil while small is enough
	small   [smallSize]byte
}

// New reads what is in the buffer of in, and then from, from which in has read so far.
// Nobody else may use in any more: its buffer, which is there already, takes the first
// bytes that come, and is let go of with them. in may be nil.
func New(in *bufio.Reader, src io.Reader) *Reader {
	switch {
	case in == nil:
		return &Reader{src: src}
	case in.Size() > Size:
		return &Reader{src: io.MultiReader(io.LimitReader(in, int64(in.Buffered())), src)}
	case in.Buffered() == 0:
		return &Reader{src: src, initial: in}
	}
	buffered, _ := in.Peek(in.Buffered()) // there is no error in what is buffered
	return &Reader{src: src, unread: buffered}
}

// hold has what is there be in a large buffer, at its beginning.
func (r *Reader) moveToLarge() {
	if r.large == nil {
		r.large = buffers.Get().(*[Size]byte)
	}
	r.unread = r.large[:copy(r.large[:], r.unread)]
}

// release gives the buffer back if it is empty.
func (r *Reader) release() {
	if len(r.unread) > 0 {
		return
	}
	r.unread = nil
	if r.large != nil {
		buffers.Put(r.large)
		r.large = nil
	}
}

// Buffered is how many bytes can be had without a read.
func (r *Reader) Buffered() int { return len(r.unread) }

// Peek returns the next n bytes without taking them; they are valid until the next
// call. With fewer it returns the error of the read as well, and the next Peek reads
// on; more than Size is bufio.ErrBufferFull.
func (r *Reader) Peek(n int) ([]byte, error) {
	if n > Size {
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
		if empty++; empty == maxEmptyReads {
			return r.unread, io.ErrNoProgress
		}
	}
	return r.unread[:n], nil
}

// fill reads once.
func (r *Reader) fill() error {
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

// Discard takes the next n bytes, of those that are buffered at most, and returns how
// many that were.
func (r *Reader) Discard(n int) (int, error) {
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

var errShort = errors.New("readbuf: cannot discard more bytes than are buffered")

// Read implements io.Reader.
func (r *Reader) Read(b []byte) (int, error) {
	if len(r.unread) == 0 {
		return r.src.Read(b)
	}
	n := copy(b, r.unread)
	r.unread = r.unread[n:]
	r.release()
	return n, nil
}
