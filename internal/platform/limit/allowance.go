package limit

import (
	"sync"
	"time"
)

// Pace is how many bytes a user may have.
type Pace struct {
	Peak   int // in a second, at any time; 0 for no bound at all
	Steady int // in a second, in the long run
	Burst  int // beyond the steady ones, after a quiet time
}

// Allowance is how many bytes users may have, each for itself. It keeps for each the
// time at which nothing of that is used any more, and forgets who has reached it. Safe
// for concurrent use.
type Allowance[K comparable] struct {
	pace Pace

	mu    sync.Mutex // guards what follows
	spent map[K]spent
	sweep int // users from which on those who have it all again are looked for
}

// spent is when a user's bytes have passed at the peak's speed, and when they have at
// the steady one.
type spent struct{ peak, steady time.Time }

// leastSwept is how many users are never worth a look at all of them.
const leastSwept = 64

// NewAllowance makes one of which nothing is used.
func NewAllowance[K comparable](p Pace) *Allowance[K] {
	return &Allowance[K]{pace: p, spent: map[K]spent{}, sweep: leastSwept}
}

// Spend takes the bytes, which the user has had, and returns how long the user then has
// to rest.
func (a *Allowance[K]) Spend(now time.Time, u K, bytes int) time.Duration {
	if a.pace.Peak == 0 {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sweepLocked(now)
	s := a.spent[u]
	s.peak = later(s.peak, now).Add(timeOf(bytes, a.pace.Peak))
	s.steady = later(s.steady, now).Add(timeOf(bytes, a.pace.Steady))
	a.spent[u] = s
	return max(s.peak.Sub(now), s.steady.Sub(now)-timeOf(a.pace.Burst, a.pace.Steady))
}

func timeOf(bytes, perSecond int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(perSecond)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// sweepLocked forgets who has it all again, when there are twice as many users as the
// last time has left; mu is held.
func (a *Allowance[K]) sweepLocked(now time.Time) {
	if len(a.spent) < a.sweep {
		return
	}
	for u, s := range a.spent {
		if !later(s.peak, s.steady).After(now) {
			delete(a.spent, u)
		}
	}
	a.sweep = max(leastSwept, 2*len(a.spent))
}

// Users is how many are remembered.
func (a *Allowance[K]) Users() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.spent)
}
