package limit

import (
	"sync"
	"time"
)

// bucket is a token bucket that holds one second's worth and is full at first:
// in any time T it lets at most Value + T·Value pass. It keeps only the time at
// which it would be full again (the virtual scheduling form of ITU-T I.371's
// generic cell rate algorithm), so a changed Value holds at once.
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
	step, missing := tokenInterval(r.Value), b.timeToFull(now)
	if burst := time.Duration(r.Value-1) * step; missing > burst {
		return Result{
			Name: name, Limit: r.Value, Used: r.Value, Wanted: 1,
			RetryAfter: missing - burst, Dry: r.DryRun,
		}
	}
	b.fullAt = now.Add(missing + step)
	return Result{}
}

// turn takes a token that may have to come yet, and returns when: behind those of everybody
// who has asked before.
func (b *bucket) reserve(now time.Time, r Rule) time.Duration {
	if r.Value <= 0 || r.DryRun {
		return 0
	}
	step, missing := tokenInterval(r.Value), b.timeToFull(now)
	b.fullAt = now.Add(missing + step)
	return max(0, missing-time.Duration(r.Value-1)*step)
}

// refund returns one token. r.Value must be positive.
func (b *bucket) refund(r Rule) { b.fullAt = b.fullAt.Add(-tokenInterval(r.Value)) }

// missing is how long the bucket takes to be full.
func (b *bucket) timeToFull(now time.Time) time.Duration { return max(0, b.fullAt.Sub(now)) }

// usage counts a token as used until it is wholly back.
func (b *bucket) usage(name Name, now time.Time, r Rule) Usage {
	u := Usage{Name: name, Limit: r.Value, DryRun: r.DryRun}
	if r.Value > 0 {
		step := tokenInterval(r.Value)
		u.Used = min(r.Value, int((b.timeToFull(now)+step-1)/step))
	}
	return u
}

// stepOf is the time for one token, rounded up so that no more than the value pass.
func tokenInterval(value int) time.Duration {
	v := time.Duration(value)
	return (time.Second + v - 1) / v
}

// Rate limits how many of something pass in a second, all callers together, with
// as many at once after a quiet second. Safe for concurrent use.
type Rate struct {
	name Name
	rule Rule

	mu sync.Mutex // guards b
	b  bucket
}

// NewRate returns a Rate that lets rule.Value a second pass.
func NewRate(name Name, rule Rule) *Rate { return &Rate{name: name, rule: rule} }

// Take asks for one.
func (r *Rate) Take(now time.Time) Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.b.take(r.name, now, r.rule)
}

// Usage says where the limit stands.
func (r *Rate) Usage(now time.Time) Usage {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.b.usage(r.name, now, r.rule)
}
