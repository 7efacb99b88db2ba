package limit

import (
	"sync"
	"time"
)

// bucket is a token bucket that holds one second's worth of tokens and starts full, so at most
// Value + T·Value pass in any time T. It stores only the time at which it will be full again
// (the virtual scheduling form of the generic cell rate algorithm, ITU-T I.371), so a changed
// Value applies immediately.
type bucket struct {
	fullAt time.Time
}

func (b *bucket) take(name Name, now time.Time, r Rule) Result {
	if r.Value < 0 {
		return Result{}
	}
	if r.Value == 0 {
		return Result{Name: name, Wanted: 1, Dry: r.DryRun}
	}
	step := tokenInterval(r.Value)
	missing := b.timeToFull(now)
	if burst := time.Duration(r.Value-1) * step; missing > burst {
		return Result{
			Name: name, Limit: r.Value, Used: r.Value, Wanted: 1,
			RetryAfter: missing - burst, Dry: r.DryRun,
		}
	}
	b.fullAt = now.Add(missing + step)
	return Result{}
}

// reserve takes a token, possibly a future one, and returns how long to wait for it.
// Reservations are served in order.
func (b *bucket) reserve(now time.Time, r Rule) time.Duration {
	if r.Value <= 0 || r.DryRun {
		return 0
	}
	step := tokenInterval(r.Value)
	missing := b.timeToFull(now)
	b.fullAt = now.Add(missing + step)
	return max(0, missing-time.Duration(r.Value-1)*step)
}

// refund returns one token. r.Value must be positive.
func (b *bucket) refund(r Rule) { b.fullAt = b.fullAt.Add(-tokenInterval(r.Value)) }

// timeToFull returns how long the bucket needs to refill.
func (b *bucket) timeToFull(now time.Time) time.Duration { return max(0, b.fullAt.Sub(now)) }

// usage counts a token as used until it is fully refilled.
func (b *bucket) usage(name Name, now time.Time, r Rule) Usage {
	u := Usage{Name: name, Limit: r.Value, DryRun: r.DryRun}
	if r.Value > 0 {
		step := tokenInterval(r.Value)
		u.Used = min(r.Value, int((b.timeToFull(now)+step-1)/step))
	}
	return u
}

// tokenInterval returns the refill time of one token, rounded up so that the rate is never
// exceeded.
func tokenInterval(value int) time.Duration {
	v := time.Duration(value)
	return (time.Second + v - 1) / v
}

// Rate limits events per second across all callers, with a burst of one second's worth. It is
// safe for concurrent use.
type Rate struct {
	name Name
	rule Rule

	mu sync.Mutex // guards b
	b  bucket
}

// NewRate returns a Rate that allows rule.Value events per second.
func NewRate(name Name, rule Rule) *Rate { return &Rate{name: name, rule: rule} }

// Take tries to take one token.
func (r *Rate) Take(now time.Time) Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.b.take(r.name, now, r.rule)
}

// Usage returns the current usage.
func (r *Rate) Usage(now time.Time) Usage {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.b.usage(r.name, now, r.rule)
}
