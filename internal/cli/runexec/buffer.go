package runexec

import (
	"bytes"
	"io"
	"sync"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// buffer keeps the newest bytes of the output. Writing never waits for the server. Offsets count
// from the beginning of the output. It is safe for concurrent use.
type buffer struct {
	written chan struct{} // signalled after each write

	mu   sync.Mutex // guards ring and size
	ring []byte
	size int64
}

func newBuffer(capacity int) *buffer {
	return &buffer{written: make(chan struct{}, 1), ring: make([]byte, capacity)}
}

func (b *buffer) write(p []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(p) > 0 {
		n := copy(b.ring[b.size%int64(len(b.ring)):], p)
		p = p[n:]
		b.size += int64(n)
	}
	pause.Wake(b.written)
}

func (b *buffer) end() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size
}

// read returns up to limit bytes from an offset, without splitting a character at the end. It
// returns false if they have been overwritten.
func (b *buffer) read(from, limit int64) ([]byte, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.size-from > int64(len(b.ring)) {
		return nil, false
	}
	data := make([]byte, min(limit, b.size-from))
	n := copy(data, b.ring[from%int64(len(b.ring)):])
	copy(data[n:], b.ring)
	if from+limit < b.size {
		data = data[:wholeCharacters(data)]
	}
	return data, true
}

// wholeCharacters returns the length of p without an incomplete character at its end.
func wholeCharacters(p []byte) int {
	for i := max(len(p)-utf8.UTFMax+1, 0); i < len(p); i++ {
		if !utf8.FullRune(p[i:]) {
			return i
		}
	}
	return len(p)
}

// cleanStart returns how much of p to skip so that it begins with a line, or else a character.
func cleanStart(p []byte) int {
	if i := bytes.IndexByte(p[:len(p)/4], '\n'); i >= 0 {
		return i + 1
	}
	n := 0
	for n < min(len(p), utf8.UTFMax-1) && !utf8.RuneStart(p[n]) {
		n++
	}
	return n
}

// stream writes one output stream to the buffer in whole characters, so that the other stream
// cannot land inside one.
type stream struct {
	to   *buffer
	held []byte
}

func (b *buffer) newStream() io.WriteCloser { return &stream{to: b} }

func (s *stream) Write(p []byte) (int, error) {
	s.held = append(s.held, p...)
	n := wholeCharacters(s.held)
	s.to.write(s.held[:n])
	s.held = append(s.held[:0], s.held[n:]...)
	return len(p), nil
}

func (s *stream) Close() error {
	s.to.write(s.held)
	return nil
}
