package kvcache

import (
	"context"
	"slices"
	"sync"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// notifier calls the listeners in order from its own goroutine, so that a slow listener delays
// neither the watch nor a write, and may itself write.
type notifier struct {
	mu        sync.Mutex // guards the fields below
	listeners []func(key string)
	queue     []string
	isCalling bool            // the listeners are being called
	flushes   []chan struct{} // closed when the keys in queue are done
	wake      chan struct{}   // signaled when queue may be non-empty
}

func newNotifier() *notifier {
	return &notifier{wake: make(chan struct{}, 1)}
}

func (n *notifier) listen(f func(key string)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners = append(n.listeners, f)
}

func (n *notifier) announce(keys ...string) {
	if len(keys) == 0 {
		return
	}
	n.mu.Lock()
	if len(n.listeners) > 0 {
		n.queue = append(n.queue, keys...)
	}
	n.mu.Unlock()
	pause.Wake(n.wake)
}

// flush returns when the listeners have been called for the keys announced so far.
func (n *notifier) flush(ctx context.Context) error {
	n.mu.Lock()
	if len(n.queue) == 0 && !n.isCalling {
		n.mu.Unlock()
		return nil
	}
	done := make(chan struct{})
	n.flushes = append(n.flushes, done)
	n.mu.Unlock()
	pause.Wake(n.wake)
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run calls the listeners until ctx ends, and drops any keys still queued.
func (n *notifier) run(ctx context.Context) {
	for {
		select {
		case <-n.wake:
		case <-ctx.Done():
			return
		}
		n.mu.Lock()
		batch := n.queue
		listeners := slices.Clone(n.listeners)
		flushes := n.flushes
		n.queue = nil
		n.flushes = nil
		n.isCalling = true
		n.mu.Unlock()
		for _, key := range batch {
			for _, f := range listeners {
				if ctx.Err() != nil {
					return
				}
				f(key)
			}
		}
		n.mu.Lock()
		n.isCalling = false
		n.mu.Unlock()
		for _, done := range flushes {
			close(done)
		}
	}
}
