package intake

import (
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
)

// chunkBytes is the capacity of a chunk, unless one submission needs more.
const chunkBytes = 32 << 10

// chunk holds consecutive submissions and their bytes.
type chunk struct {
	items []heldStatus
	bytes []byte
	next  *chunk
	began time.Time // when the first submission was added
}

var chunks = sync.Pool{New: func() any { return &chunk{bytes: make([]byte, 0, chunkBytes)} }}

// recycle returns the chunk to the pool. Its submissions must not be used afterwards.
func (c *chunk) recycle() {
	if cap(c.bytes) == chunkBytes {
		clear(c.items)
		c.items = c.items[:0]
		c.bytes = c.bytes[:0]
		c.next = nil
		chunks.Put(c)
	}
}

// queue passes submissions from the read loop to one worker. It never blocks and has no limit
// of its own.
type queue struct {
	ready chan struct{} // signaled when there is a chunk or the queue is closed

	mu          sync.Mutex // guards the fields below
	first, last *chunk
	closed      bool
}

func newQueue() *queue { return &queue{ready: make(chan struct{}, 1)} }

// push adds a copy of p.
func (q *queue) push(p *ingest.Published, check ingest.SenderCheck, d delay) {
	need := bytesOf(p)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.last == nil || cap(q.last.bytes)-len(q.last.bytes) < need {
		q.growLocked(need)
	}
	c := q.last
	var held heldStatus
	held, c.bytes = hold(p, c.bytes)
	held.check = check
	held.delay = d
	c.items = append(c.items, held)
}

func (q *queue) growLocked(need int) {
	var c *chunk
	if need > chunkBytes/4 { // an exact-size chunk avoids wasting much of a pooled one
		c = &chunk{bytes: make([]byte, 0, need)}
	} else {
		c = chunks.Get().(*chunk)
	}
	c.began = time.Now()
	if q.last == nil {
		q.first = c
		q.signal()
	} else {
		q.last.next = c
	}
	q.last = c
}

// pop removes and returns the oldest chunk, or nil if there is none. more is false once the
// queue is closed and empty.
func (q *queue) pop() (c *chunk, more bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if c = q.first; c != nil {
		q.first = c.next
	}
	if q.first == nil {
		q.last = nil
		return c, !q.closed
	}
	q.signal()
	return c, true
}

func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.signal()
}

func (q *queue) signal() {
	pause.Wake(q.ready)
}
