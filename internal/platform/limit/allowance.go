package limit

import (
	"sync"
	"time"
)

// Pace is how many bytes a user may have.
type ByteRate struct {
	Peak   int // in a second, at any time; 0 for no bound at all
	Steady int // in a second, in the long run
	Burst  int // beyond the steady ones, after a quiet time
}

// Allowance is how many bytes users may have, each for itself. It keeps for each the
// time at which nothing of that is used any more, and forgets who has reached it. Safe
// for concurrent use.
type Allowance[K comparable] struct {
	rate ByteRate

	mu             sync.Mutex // guards what follows
	users          map[K]paidUntil
	sweepThreshold int // users from which on those who have it all again are looked for
}

// spent is when a user's bytes have passed at the peak's speed, and when they have at
// the steady one.
type paidUntil struct{ peak, steady time.Time }

// leastSwept is how many users are never worth a look at all of them.
const minSweepThreshold = 64

// NewAllowance makes one of which nothing is used.
func NewAllowance[K comparable](p ByteRate) *Allowance[K] {
	return &Allowance[K]{rate: p, users: map[K]paidUntil{}, sweepThreshold: minSweepThreshold}
}

// Spend takes the bytes, which the user has had, and returns how long the user then has
// to rest.
func (a *Allowance[K]) Spend(now time.Time, u K, bytes int) time.Duration {
	if a.rate.Peak == 0 {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sweepLocked(now)
	s := a.users[u]
	s.peak = maxTime(s.peak, now).Add(transferTime(bytes, a.rate.Peak))
	s.steady = maxTime(s.steady, now).Add(transferTime(bytes, a.rate.Steady))
	a.users[u] = s
	return max(s.peak.Sub(now), s.steady.Sub(now)-transferTime(a.rate.Burst, a.rate.Steady))
}

func transferTime(bytes, perSecond int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(perSecond)
}

func maxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// sweepLocked forgets who has it all again, when there are twice as many users as the
// last time has left; mu is held.
func (a *Allowance[K]) sweepLocked(now time.Time) {
	if len(a.users) < a.sweepThreshold {
		return
	}
	for u, s := range a.users {
		if !maxTime(s.peak, s.steady).After(now) {
			delete(a.users, u)
		}
	}
	a.sweepThreshold = max(minSweepThreshold, 2*len(a.users))
}

// Users is how many are remembered.
func (a *Allowance[K]) Users() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.users)
}
