// Package stagger calls each member of a set once per interval, in batches spread over the
// interval to avoid load spikes.
package stagger

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// numBatches is the number of batches that the members are divided into.
const numBatches = 20

// earlyCallDelay is how long CallSoon waits in order to coalesce requests.
const earlyCallDelay = 100 * time.Millisecond

// Scheduler calls a function for each member once per interval. It is safe for concurrent use.
type Scheduler[T comparable] struct {
	interval time.Duration
	call     func(T)
	done     chan struct{}
	once     sync.Once

	mu      sync.Mutex // guards the fields below
	members [numBatches]map[T]struct{}
	early   map[T]struct{} // members with a pending CallSoon
}

// New returns a Scheduler. Call Run to start it.
func New[T comparable](interval time.Duration, call func(T)) *Scheduler[T] {
	r := &Scheduler[T]{interval: interval, call: call, done: make(chan struct{}), early: map[T]struct{}{}}
	for i := range r.members {
		r.members[i] = map[T]struct{}{}
	}
	return r
}

// Add registers t. Consecutive ids are spread evenly over the batches.
func (r *Scheduler[T]) Add(id uint64, t T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members[id%numBatches][t] = struct{}{}
}

// Remove unregisters a member that was added with id. The member may be called once more if its
// batch is running.
func (r *Scheduler[T]) Remove(id uint64, t T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.members[id%numBatches], t)
	delete(r.early, t)
}

// CallSoon schedules an extra call for the member after a short delay. Requests during that
// delay are coalesced.
func (r *Scheduler[T]) CallSoon(t T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, scheduled := r.early[t]; scheduled {
		return
	}
	r.early[t] = struct{}{}
	time.AfterFunc(earlyCallDelay, func() {
		r.mu.Lock()
		_, pending := r.early[t]
		delete(r.early, t)
		r.mu.Unlock()
		if pending {
			r.call(t)
		}
	})
}

// Run calls each member once per interval until Stop.
func (r *Scheduler[T]) Run() {
	tick := time.NewTicker(max(time.Millisecond, r.interval/numBatches))
	defer tick.Stop()
	var batch []T
	for i := 0; ; i = (i + 1) % numBatches {
		select {
		case <-r.done:
			return
		case <-tick.C:
		}
		r.mu.Lock()
		batch = slices.AppendSeq(batch[:0], maps.Keys(r.members[i]))
		r.mu.Unlock()
		for _, t := range batch {
			r.call(t)
		}
		clear(batch) // do not retain removed members
	}
}

// Stop makes Run return. It is safe to call twice, or before Run.
func (r *Scheduler[T]) Stop() { r.once.Do(func() { close(r.done) }) }
