package limit

import "time"

// slidingLog is a ring buffer of recent event times, oldest first. Times are offsets from a
// start time. It holds only as many entries as the largest limit needs.
type slidingLog struct {
	ring  []time.Duration
	first int // index of the oldest entry
	count int
}

// expire drops entries that are at least period old.
func (r *slidingLog) expire(at, period time.Duration) {
	for r.count > 0 && at-r.ring[r.first] >= period {
		r.first = (r.first + 1) % len(r.ring)
		r.count--
	}
}

// add appends a time and retains the newest keep entries. keep must be at least 1.
func (r *slidingLog) add(at time.Duration, keep int) {
	if r.count == len(r.ring) && len(r.ring) < keep {
		r.grow(min(keep, max(8, 2*len(r.ring))))
	}
	if r.count == len(r.ring) {
		r.first = (r.first + 1) % len(r.ring)
		r.count--
	}
	r.ring[(r.first+r.count)%len(r.ring)] = at
	r.count++
}

func (r *slidingLog) grow(size int) {
	bigger := make([]time.Duration, size)
	for i := range r.count {
		bigger[i] = r.ring[(r.first+i)%len(r.ring)]
	}
	r.ring, r.first = bigger, 0
}

// newest returns the n-th newest entry, for n from 1 to count.
func (r *slidingLog) newest(n int) time.Duration {
	return r.ring[(r.first+r.count-n)%len(r.ring)]
}

// check tests whether wanted more events fit in the period. Call expire first.
func (r *slidingLog) check(name Name, rule Rule, at, period time.Duration, wanted int) Result {
	v := rule.check(name, r.count, wanted)
	if v.Hit() && wanted <= rule.Value {
		v.RetryAfter = r.newest(rule.Value-wanted+1) + period - at
	}
	return v
}
