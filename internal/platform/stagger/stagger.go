// Package stagger calls each member of a set once per interval, in batches spread over the
// interval to avoid load spikes.
package stagger

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// parts is into how many parts the members are divided, each called in its turn.
const numBatches = 20

// soon is how long Soon waits for what belongs to it.
const earlyCallDelay = 100 * time.Millisecond

// Rounds calls its members. Safe for concurrent use.
type Scheduler[T comparable] struct {
	interval time.Duration
	call     func(T)
	done     chan struct{}
	once     sync.Once

	mu      sync.Mutex // guards what follows
	members [numBatches]map[T]struct{}
	early   map[T]struct{} // whose turn comes before the round
}

// New makes rounds of the interval. It starts nothing.
func New[T comparable](interval time.Duration, call func(T)) *Scheduler[T] {
	r := &Scheduler[T]{interval: interval, call: call, done: make(chan struct{}), early: map[T]struct{}{}}
	for i := range r.members {
		r.members[i] = map[T]struct{}{}
	}
	return r
}

// Add makes t a member. Those with ids in a row are evenly divided.
func (r *Scheduler[T]) Add(id uint64, t T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members[id%numBatches][t] = struct{}{}
}

// Remove takes out what was added with the id. It may be called once more, if it is its
// turn now.
func (r *Scheduler[T]) Remove(id uint64, t T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.members[id%numBatches], t)
	delete(r.early, t)
}

// Soon has a member be called before its turn as well, once for all that ask meanwhile.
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

// Run calls each member once in an interval until Stop.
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
		clear(batch) // holds no member that has gone
	}
}

// Stop ends Run. Stopping twice, or before it, is fine.
func (r *Scheduler[T]) Stop() { r.once.Do(func() { close(r.done) }) }
