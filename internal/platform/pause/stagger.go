package pause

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

// Stagger calls each member of a set once per interval, in batches spread over the
// interval to avoid load spikes.
//
// It is safe for concurrent use.
type Stagger[T comparable] struct {
	interval time.Duration
	call     func(T)
	done     chan struct{}
	added    chan struct{} // wakes Run
	once     sync.Once

	mu      sync.Mutex // guards the fields below
	members [numBatches]map[T]struct{}
	early   map[T]struct{} // members with a pending CallSoon
}

// NewStagger returns a Stagger. Call Run to start it.
func NewStagger[T comparable](interval time.Duration, call func(T)) *Stagger[T] {
	r := &Stagger[T]{interval: interval, call: call, done: make(chan struct{}), added: make(chan struct{}, 1), early: map[T]struct{}{}}
	for i := range r.members {
		r.members[i] = map[T]struct{}{}
	}
	return r
}

// Add registers t. Consecutive ids are spread evenly over the batches.
func (s *Stagger[T]) Add(id uint64, t T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members[id%numBatches][t] = struct{}{}
	Wake(s.added)
}

// Remove unregisters a member that was added with id. The member may be called once more if its
// batch is running.
func (s *Stagger[T]) Remove(id uint64, t T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.members[id%numBatches], t)
	delete(s.early, t)
}

// CallSoon schedules an extra call for the member after a short delay. Requests during that
// delay are coalesced.
func (s *Stagger[T]) CallSoon(t T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, scheduled := s.early[t]; scheduled {
		return
	}
	s.early[t] = struct{}{}
	time.AfterFunc(earlyCallDelay, func() {
		s.mu.Lock()
		_, pending := s.early[t]
		delete(s.early, t)
		s.mu.Unlock()
		if pending {
			s.call(t)
		}
	})
}

// Run calls each member once per interval until Stop. It sleeps while there are no members.
func (s *Stagger[T]) Run() {
	for {
		select {
		case <-s.done:
			return
		case <-s.added:
			s.runUntilEmpty()
		}
	}
}

// IsEmpty reports whether there are no members.
func (s *Stagger[T]) IsEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !slices.ContainsFunc(s.members[:], func(batch map[T]struct{}) bool { return len(batch) > 0 })
}

// runUntilEmpty returns when no member is left, or after Stop.
func (s *Stagger[T]) runUntilEmpty() {
	tick := time.NewTicker(max(time.Millisecond, s.interval/numBatches))
	defer tick.Stop()
	var batch []T
	for i := 0; !s.IsEmpty(); i = (i + 1) % numBatches {
		select {
		case <-s.done:
			return
		case <-tick.C:
		}
		s.mu.Lock()
		batch = slices.AppendSeq(batch[:0], maps.Keys(s.members[i]))
		s.mu.Unlock()
		for _, t := range batch {
			s.call(t)
		}
		clear(batch) // do not retain removed members
	}
}

// Stop makes Run return. It is safe to call twice, or before Run.
func (s *Stagger[T]) Stop() { s.once.Do(func() { close(s.done) }) }
