package audit

import (
	"context"
	"log/slog"
	"sync"

	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// ActionStats counts administrative actions. Each action is one record.
type ActionStats struct {
	Recorded uint64 // actions received
	Written  uint64 // acknowledged by the stream
	Lost     uint64 // dropped: queue full, not written before Stop timed out, or received after Stop
	Retries  uint64 // repeated writes
	Waiting  int    // currently queued
}

// action is an encoded record that is queued for the stream.
type action struct {
	kind Kind
	data []byte
}

// actionQueue writes administrative actions one at a time, in order, without delay. While the
// stream does not acknowledge writes, actions are queued up to a size limit.
type actionQueue struct {
	opts  Options
	write writer
	log   *slog.Logger // not rate-limited

	mu      sync.Mutex // guards the fields below
	pending []action
	bytes   int
	stopped bool
	stats   ActionStats

	wake  chan struct{} // signals a new action
	flush chan struct{} // closed by stop
}

func newActionQueue(write writer, opts Options) *actionQueue {
	return &actionQueue{
		opts: opts, write: write, log: loglimit.Always(opts.Logger),
		wake: make(chan struct{}, 1), flush: make(chan struct{}),
	}
}

// record queues an action without blocking.
func (a *actionQueue) record(e Event) {
	r := recordOf(e)
	r.Node = a.opts.Node
	data, err := r.encode()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stats.Recorded++
	switch {
	case err != nil:
		a.dropLocked("cannot encode it as JSON: "+err.Error(), action{e.Kind, nil})
	case a.stopped:
		a.dropLocked("the audit recorder has stopped", action{e.Kind, data})
	case a.bytes+len(data) > a.opts.MaxActionBytes:
		a.dropLocked("the queue for the stream AUDIT_ADMIN is full", action{e.Kind, data})
	default:
		a.pending = append(a.pending, action{e.Kind, data})
		a.bytes += len(data)
		pause.Wake(a.wake)
	}
}

// dropLocked counts a lost action and logs it, so that a trace of it remains.
func (a *actionQueue) dropLocked(reason string, lost action) {
	a.stats.Lost++
	a.log.Error("failed to record an administrative action", "why", reason, "record", string(lost.data))
}

// peek returns the oldest queued action.
func (a *actionQueue) peek() (action, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.pending) == 0 {
		return action{}, false
	}
	return a.pending[0], true
}

// pop removes the oldest action and counts it as written.
func (a *actionQueue) pop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.bytes -= len(a.pending[0].data)
	a.pending[0] = action{}
	a.pending = a.pending[1:]
	a.stats.Written++
}

// run writes queued actions. After stop, it drains the queue until it is empty or ctx is done.
func (a *actionQueue) run(ctx context.Context) {
	for {
		next, ok := a.peek()
		if ok {
			if err := a.deliver(ctx, next); err != nil {
				a.dropAll()
				return
			}
			a.pop()
			continue
		}
		select {
		case <-a.wake:
		case <-a.flush:
			if _, more := a.peek(); !more {
				return
			}
		}
	}
}

func (a *actionQueue) deliver(ctx context.Context, next action) error {
	return deliver(ctx, a.write, a.opts, next.kind.subject(), next.data, func(attempt int, err error) {
		if attempt == 1 {
			a.log.Error("the stream AUDIT_ADMIN does not acknowledge writes; queuing administrative actions", "error", err)
		}
		a.mu.Lock()
		a.stats.Retries++
		a.mu.Unlock()
	})
}

// dropAll counts and logs all queued actions as lost.
func (a *actionQueue) dropAll() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, lost := range a.pending {
		a.dropLocked("the stream AUDIT_ADMIN did not acknowledge in time", lost)
	}
	a.pending = nil
	a.bytes = 0
}

// stop rejects further actions. run returns once the queue is drained.
func (a *actionQueue) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.stopped {
		a.stopped = true
		close(a.flush)
	}
}

func (a *actionQueue) snapshot() ActionStats {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.stats
	s.Waiting = len(a.pending)
	return s
}
