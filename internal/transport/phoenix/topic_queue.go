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
}

func (f frame) size() int {
	return frameBytes + len(f.joinRef) + len(f.ref) + len(f.topic) + len(f.event) + len(f.payload)
}

// add schedules handle(f) after the earlier frames of the same topic. It returns false if the
// queue is full.
func (l *topicQueue) add(f frame, handle func(frame)) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.running) < maxRunning && !slices.Contains(l.running, f.topic) {
		// No frame of this topic can be waiting, because a worker exits only when every waiting
		// frame's topic is running.
		l.running = append(l.running, f.topic)
		l.workers.Go(func() {
			for more := true; more; f, more = l.next(f.topic) {
				handle(f)
			}
		})
		return true
	}
	if l.bytes > maxWaitingBytes {
		return false
	}
	l.waiting, l.bytes = append(l.waiting, f), l.bytes+f.size()
	return true
}

// next marks the topic done as free, and returns the oldest waiting frame whose topic is not
// running.
func (l *topicQueue) next(done string) (frame, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = slices.DeleteFunc(l.running, func(topic string) bool { return topic == done })
	i := slices.IndexFunc(l.waiting, func(f frame) bool { return !slices.Contains(l.running, f.topic) })
	if i < 0 {
		return frame{}, false
	}
	f := l.waiting[i]
	if l.waiting = slices.Delete(l.waiting, i, i+1); len(l.waiting) == 0 {
		l.waiting = nil
	}
	l.running, l.bytes = append(l.running, f.topic), l.bytes-f.size()
	return f, true
}

func (l *topicQueue) isBusy() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.running) > 0
}

// wait blocks until every frame has been handled. add must not be called afterwards.
func (l *topicQueue) wait() { l.workers.Wait() }
