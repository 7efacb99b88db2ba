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
const parts = 20

// soon is how long Soon waits for what belongs to it.
const soon = 100 * time.Millisecond

// Rounds calls its members. Safe for concurrent use.
type Rounds[T comparable] struct {
	interval time.Duration
	call     func(T)
	done     chan struct{}
	once     sync.Once

	mu      sync.Mutex // guards what follows
	members [parts]map[T]struct{}
	early   map[T]struct{} // whose turn comes before the round
}

// New makes rounds of the interval. It starts nothing.
func New[T comparable](interval time.Duration, call func(T)) *Rounds[T] {
	r := &Rounds[T]{interval: interval, call: call, done: make(chan struct{}), early: map[T]struct{}{}}
	for i := range r.members {
		r.members[i] = map[T]struct{}{}
	}
	return r
}

// Add makes t a member. Those with ids in a row are evenly divided.
func (r *Rounds[T]) Add(id uint64, t T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members[id%parts][t] = struct{}{}
}

// Remove takes out what was added with the id. It may be called once more, if it is its
// turn now.
func (r *Rounds[T]) Remove(id uint64, t T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.members[id%parts], t)
	delete(r.early, t)
}

// Soon has a member be called before its turn as well, once for all that ask meanwhile.
func (r *Rounds[T]) Soon(t T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, asked := r.early[t]; asked {
		return
	}
	r.early[t] = struct{}{}
	time.AfterFunc(soon, func() {
		r.mu.Lock()
		_, still := r.early[t]
		delete(r.early, t)
		r.mu.Unlock()
		if still {
			r.call(t)
		}
	})
}

// Run calls each member once in an interval until Stop.
func (r *Rounds[T]) Run() {
	tick := time.NewTicker(max(time.Millisecond, r.interval/parts))
	defer tick.Stop()
	var turn []T
	for i := 0; ; i = (i + 1) % parts {
		select {
		case <-r.done:
			return
		case <-tick.C:
		}
		r.mu.Lock()
		turn = slices.AppendSeq(turn[:0], maps.Keys(r.members[i]))
		r.mu.Unlock()
		for _, t := range turn {
			r.call(t)
		}
		clear(turn) // holds no member that has gone
	}
}

// Stop ends Run. Stopping twice, or before it, is fine.
func (r *Rounds[T]) Stop() { r.once.Do(func() { close(r.done) }) }
