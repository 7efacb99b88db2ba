package limit

import (
	"sync"
	"time"
)

// ByteRate is a per-user bandwidth limit.
type ByteRate struct {
	Peak   int // maximum bytes per second; 0 disables the limit
	Steady int // sustained bytes per second
	Burst  int // extra bytes allowed after an idle period
	AtOnce int // of those, the bytes that Peak does not delay
}

// Allowance limits the bandwidth of each user. It stores the time at which a user's allowance
// is fully restored, and drops users after that time. It is safe for concurrent use.
type Allowance[K comparable] struct {
	rate ByteRate

	mu             sync.Mutex // guards the fields below
	users          map[K]paidUntil
	sweepThreshold int // user count that triggers the next sweep
}

// paidUntil holds the times at which a user's bytes will have drained at the peak rate and at
// the steady rate.
type paidUntil struct{ peak, steady time.Time }

// minSweepThreshold is the user count below which no sweep runs.
const minSweepThreshold = 64

// NewAllowance returns an unused Allowance.
func NewAllowance[K comparable](p ByteRate) *Allowance[K] {
	return &Allowance[K]{rate: p, users: map[K]paidUntil{}, sweepThreshold: minSweepThreshold}
}

// Spend records bytes already sent to the user and returns how long the user must then wait.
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
	peakWait := s.peak.Sub(now) - transferTime(a.rate.AtOnce, a.rate.Peak)
	steadyWait := s.steady.Sub(now) - transferTime(a.rate.Burst, a.rate.Steady)
	return max(peakWait, steadyWait, 0)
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

// sweepLocked removes users whose allowance is fully restored, once the user count has doubled
// since the last sweep. a.mu must be held.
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

// Users returns the number of tracked users.
func (a *Allowance[K]) Users() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.users)
}
