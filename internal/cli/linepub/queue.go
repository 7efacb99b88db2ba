package linepub

import (
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	maxQueuedBytes = 16 << 20
	// maxBatchBytes stays below the 1 MB that proxies commonly allow, even if every byte is escaped.
	maxBatchBytes = 128 << 10
	maxBatchLines = 1000
)

type line struct {
	number int // from 1, without blank lines
	text   string
	size   int // with the status's other fields
}

// queue holds the lines between one reader and one sender. When it is full, it slows the reader
// to the sender's pace. If the sender is stuck, it drops the oldest lines instead.
type queue struct {
	patience     time.Duration // after which the sender counts as stuck
	added, taken chan struct{}

	mu      sync.Mutex // guards the rest
	lines   []line
	bytes   int
	takenAt time.Time
	closed  bool
}

func newQueue(patience time.Duration) *queue {
	return &queue{patience: patience, added: make(chan struct{}, 1), taken: make(chan struct{}, 1), takenAt: time.Now()}
}

func (q *queue) add(l line) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.bytes+l.size > maxQueuedBytes {
		wait := q.patience - time.Since(q.takenAt)
		if wait <= 0 {
			q.pop()
			continue
		}
		q.mu.Unlock()
		pause.For(q.taken, wait)
		q.mu.Lock()
	}
	q.lines = append(q.lines, l)
	q.bytes += l.size
	pause.Wake(q.added)
}

func (q *queue) pop() line {
	l := q.lines[0]
	q.lines[0] = line{}
	q.lines = q.lines[1:]
	q.bytes -= l.size
	return l
}

func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	pause.Wake(q.added)
}

// take waits for the next batch. It returns nil when the queue is closed and empty.
func (q *queue) take() (batch []line) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.lines) == 0 && !q.closed {
		q.mu.Unlock()
		<-q.added
		q.mu.Lock()
	}
	for size := 0; len(q.lines) > 0 && len(batch) < maxBatchLines; {
		size += q.lines[0].size
		if size > maxBatchBytes && batch != nil {
			break
		}
		batch = append(batch, q.pop())
	}
	q.takenAt = time.Now()
	pause.Wake(q.taken)
	return batch
}
