// Package textbuffer merges small writes to the parts of a run, and sends them in the background.
// Package broadcaster supplies the function that stores the text.
package textbuffer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// ErrClosed is the error of a Write after Close.
var ErrClosed = errors.New("the buffer is closed")

// Buffer holds a bounded amount of text. After an error it accepts no more, so what it has sent
// of a part is always a prefix of what was written. It is safe for concurrent use, and has no
// goroutine while it is idle.
type Buffer struct {
	send     func(part string, text []byte) error
	schedule Schedule
	maxBytes int64
	hurried  chan struct{} // see pause.Wake

	mu      sync.Mutex    // guards the fields below
	changed chan struct{} // closed by notify; nil if nobody waits
	pending []chunk       // the next batch, with one chunk per part
	// Bytes since New: accepted by Write, sent, and to be sent without waiting for the interval.
	accepted, sent, urgent int64
	writing                bool // a Write is in progress, and others must not interleave with it
	sending                bool // sendBatches is running
	closed                 bool
	writeErr, sendErr      error
}

type chunk struct {
	part string
	text []byte
}

// New returns a Buffer that holds at most maxBytes, including the text that is being sent. It
// sends the first text at once, and then a batch per window. Calls of send do not overlap, and
// their text may end inside a character.
func New(send func(part string, text []byte) error, schedule Schedule, maxBytes int) *Buffer {
	return &Buffer{send: send, schedule: schedule, maxBytes: int64(maxBytes), hurried: make(chan struct{}, 1)}
}

// Write copies text of any length into the buffer, and blocks while that is full. If ctx ends,
// this and all later writes fail with its cause, but the accepted text is still sent.
func (b *Buffer) Write(ctx context.Context, part string, text []byte) (n int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.wait(ctx, func() bool { return !b.writing }) == nil {
		b.writing = true
		defer func() { b.writing = false }()
	}
	if b.closed {
		return 0, ErrClosed
	}
	for {
		b.writeErr = cmp.Or(b.writeErr, context.Cause(ctx))
		if err := b.err(); err != nil {
			return n, err
		}
		n += b.accept(part, text[n:])
		if n == len(text) {
			return n, nil
		}
		b.hurry()
		_ = b.wait(ctx, func() bool { return b.space() > 0 || b.err() != nil }) // the loop checks ctx
		// Others may have begun to wait for this Write to return.
		b.notify()
	}
}

// Flush returns once the text that was accepted before the call is sent. The error reports lost
// text, or is the cause of ctx.
func (b *Buffer) Flush(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.flush(ctx)
}

// Close waits for a Write in progress, rejects later ones, and flushes. It may be called again.
func (b *Buffer) Close(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	if err := b.wait(ctx, func() bool { return !b.writing }); err != nil {
		return err
	}
	return b.flush(ctx)
}

func (b *Buffer) flush(ctx context.Context) error {
	target := b.accepted
	b.hurry()
	err := b.wait(ctx, func() bool { return b.sent >= target || b.sendErr != nil })
	return cmp.Or(b.err(), err)
}

func (b *Buffer) err() error { return cmp.Or(b.sendErr, b.writeErr) }

func (b *Buffer) space() int { return int(b.maxBytes - (b.accepted - b.sent)) }

// accept adds as much of text to the next batch as fits, and returns its length.
func (b *Buffer) accept(part string, text []byte) int {
	n := min(len(text), b.space())
	if n == 0 {
		return 0
	}
	i := slices.IndexFunc(b.pending, func(c chunk) bool { return c.part == part })
	if i < 0 {
		i = len(b.pending)
		b.pending = append(b.pending, chunk{part: part})
	}
	b.pending[i].text = append(b.pending[i].text, text[:n]...)
	b.accepted += int64(n)
	if !b.sending {
		b.sending = true
		go b.sendBatches()
	}
	return n
}

// hurry makes the accepted text skip the rest of the interval.
func (b *Buffer) hurry() {
	b.urgent = b.accepted
	b.notify()
	pause.Wake(b.hurried)
}

// sendBatches runs until a window passes without new text, or sending fails.
func (b *Buffer) sendBatches() {
	b.mu.Lock()
	defer b.mu.Unlock()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for len(b.pending) > 0 {
		timer.Reset(time.Until(b.schedule(time.Now())))
		b.sendPending()
		b.awaitWindow(timer.C)
	}
	b.sending = false
}

// awaitWindow releases the lock until the window ends, or there is no reason to wait for that.
func (b *Buffer) awaitWindow(end <-chan time.Time) {
	for hasEnded := false; !hasEnded && b.urgent <= b.sent && !b.closed && b.sendErr == nil; {
		b.mu.Unlock()
		select {
		case <-end:
			hasEnded = true
		case <-b.hurried:
		}
		b.mu.Lock()
	}
}

// sendPending releases the lock during each call of send.
func (b *Buffer) sendPending() {
	batch := b.pending
	b.pending = nil
	for _, c := range batch {
		b.mu.Unlock()
		err := b.send(c.part, c.text)
		b.mu.Lock()
		b.notify()
		if err != nil {
			b.sendErr = err
			b.pending = nil
			return
		}
		b.sent += int64(len(c.text))
	}
}

// wait releases the lock until done returns true or ctx ends.
func (b *Buffer) wait(ctx context.Context, done func() bool) error {
	for !done() {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if b.changed == nil {
			b.changed = make(chan struct{})
		}
		changed := b.changed
		b.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		b.mu.Lock()
	}
	return nil
}

// notify makes every wait check its condition again, once the lock is released.
func (b *Buffer) notify() {
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}
