package phoenix

import (
	"slices"
	"sync"
)

const (
	// maxRunning is how many requests of one socket run at once.
	maxRunning = 4
	// maxWaitingBytes bounds the requests that wait. Each counts frameBytes besides its text.
	maxWaitingBytes = 256 << 10
	frameBytes      = 128
)

// lanes runs a socket's requests off its reader, so that a slow join delays neither
// heartbeats nor other topics. An idle socket has no goroutine here. Safe for concurrent use.
type topicQueue struct {
	workers sync.WaitGroup

	mu      sync.Mutex // guards what follows
	waiting []frame    // in order of arrival
	bytes   int        // of waiting
	running []string   // topics, one for each worker
}

func (f frame) size() int {
	return frameBytes + len(f.joinRef) + len(f.ref) + len(f.topic) + len(f.event) + len(f.payload)
}

// add has handle called with f after the earlier frames of its topic. It is false when too
// much is waiting.
func (l *topicQueue) add(f frame, handle func(frame)) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.running) < maxRunning && !slices.Contains(l.running, f.topic) {
		// Nothing of this topic waits: a worker ends only when all that waits is blocked by another.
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

// next returns the oldest frame whose topic is free, for a worker that has finished one of
// the topic done.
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

// wait returns when every frame has been handled. add must not be called any more.
func (l *topicQueue) wait() { l.workers.Wait() }
