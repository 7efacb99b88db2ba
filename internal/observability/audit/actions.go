package audit

import (
	"context"
	"log/slog"
	"sync"

	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// ActStats counts the acts of administrators, each of them a record.
type ActionStats struct {
	Recorded uint64 // acts that came
	Written  uint64 // acknowledged
	Lost     uint64 // that found no room, that Stop could not write in time, or that came after it
	Retries  uint64 // times that one had to be sent again
	Waiting  int    // now, for the stream
}

// act is a record on its way to the stream.
type action struct {
	kind Kind
	data []byte
}

// acts writes each act for itself, in their order, as soon as it comes. While the
// stream does not acknowledge they wait, in bounded memory.
type actionQueue struct {
	opts  Options
	write writer
	log   *slog.Logger // whatever else is said, this is

	mu      sync.Mutex // guards what follows
	pending []action
	bytes   int
	stopped bool
	stats   ActionStats

	wake  chan struct{} // there is one more
	flush chan struct{} // closed by stop
}

func newActionQueue(write writer, opts Options) *actionQueue {
	return &actionQueue{
		opts: opts, write: write, log: loglimit.Always(opts.Logger),
		wake: make(chan struct{}, 1), flush: make(chan struct{}),
	}
}

// record takes an act and returns at once.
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
		a.pending, a.bytes = append(a.pending, action{e.Kind, data}), a.bytes+len(data)
		pause.Wake(a.wake)
	}
}

// loseLocked leaves in the log what is written nowhere else.
func (a *actionQueue) dropLocked(reason string, lost action) {
	a.stats.Lost++
	a.log.Error("failed to record an administrative action", "why", reason, "record", string(lost.data))
}

// first returns the oldest act that waits.
func (a *actionQueue) peek() (action, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.pending) == 0 {
		return action{}, false
	}
	return a.pending[0], true
}

// done takes the oldest one away.
func (a *actionQueue) pop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.bytes -= len(a.pending[0].data)
	a.pending[0] = action{}
	a.pending = a.pending[1:]
	a.stats.Written++
}

// run writes what comes until stop, and then the rest, until ctx ends.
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

// giveUp counts what will not be written, and leaves it in the log.
func (a *actionQueue) dropAll() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, lost := range a.pending {
		a.dropLocked("the stream AUDIT_ADMIN did not acknowledge in time", lost)
	}
	a.pending, a.bytes = nil, 0
}

// stop takes no more; run ends when the rest is written.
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
