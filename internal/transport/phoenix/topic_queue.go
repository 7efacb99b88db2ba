package phoenix

import (
	"slices"
	"sync"
)

const (
	// maxRunning is how many requests of one socket run at once.
	maxRunning = 4
	// maxWaitingBytes limits the size of queued requests. Each counts as frameBytes plus its
	// text.
	maxWaitingBytes = 256 << 10
	frameBytes      = 128
)

// topicQueue runs a socket's requests outside its read goroutine, so that a slow join delays
// neither heartbeats nor other topics. It has no goroutines while idle, and is safe for
// concurrent use.
type topicQueue struct {
	workers sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	waiting []frame    // in order of arrival
	bytes   int        // total size of waiting
	running []string   // topics, one for each worker
	closed  bool
}

func (f frame) size() int {
	return frameBytes + len(f.joinRef) + len(f.ref) + len(f.topic) + len(f.event) + len(f.payload)
}

// add schedules handle(f) after the earlier frames of the same topic. It returns false if the
// queue is full or closed.
func (q *topicQueue) add(f frame, handle func(frame)) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	if len(q.running) < maxRunning && !slices.Contains(q.running, f.topic) {
		// No frame of this topic can be waiting, because a worker exits only when every waiting
		// frame's topic is running.
		q.running = append(q.running, f.topic)
		q.workers.Go(func() {
			for more := true; more; f, more = q.next(f.topic) {
				handle(f)
			}
		})
		return true
	}
	if q.bytes > maxWaitingBytes {
		return false
	}
	q.waiting = append(q.waiting, f)
	q.bytes += f.size()
	return true
}

// next marks the topic done as free, and returns the oldest waiting frame whose topic is not
// running.
func (q *topicQueue) next(done string) (frame, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.running = slices.DeleteFunc(q.running, func(topic string) bool { return topic == done })
	i := slices.IndexFunc(q.waiting, func(f frame) bool { return !slices.Contains(q.running, f.topic) })
	if i < 0 {
		return frame{}, false
	}
	f := q.waiting[i]
	q.waiting = slices.Delete(q.waiting, i, i+1)
	if len(q.waiting) == 0 {
		q.waiting = nil
	}
	q.running = append(q.running, f.topic)
	q.bytes -= f.size()
	return f, true
}

// isWaiting reports whether a frame with this topic and event is queued.
func (q *topicQueue) isWaiting(topic, event string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(q.waiting, func(f frame) bool { return f.topic == topic && f.event == event })
}

func (q *topicQueue) isBusy() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.running) > 0
}

// wait closes the queue, and blocks until every frame has been handled.
func (q *topicQueue) wait() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.workers.Wait()
}
