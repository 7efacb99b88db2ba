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
func (l *slidingLog) expire(at, period time.Duration) {
	for l.count > 0 && at-l.ring[l.first] >= period {
		l.first = (l.first + 1) % len(l.ring)
		l.count--
	}
}

// add appends a time and retains the newest keep entries. keep must be at least 1.
func (l *slidingLog) add(at time.Duration, keep int) {
	if l.count == len(l.ring) && len(l.ring) < keep {
		l.grow(min(keep, max(8, 2*len(l.ring))))
	}
	if l.count == len(l.ring) {
		l.first = (l.first + 1) % len(l.ring)
		l.count--
	}
	l.ring[(l.first+l.count)%len(l.ring)] = at
	l.count++
}

func (l *slidingLog) grow(size int) {
	bigger := make([]time.Duration, size)
	for i := range l.count {
		bigger[i] = l.ring[(l.first+i)%len(l.ring)]
	}
	l.ring = bigger
	l.first = 0
}

// newest returns the n-th newest entry, for n from 1 to count.
func (l *slidingLog) newest(n int) time.Duration {
	return l.ring[(l.first+l.count-n)%len(l.ring)]
}

// check tests whether wanted more events fit in the period. Call expire first.
func (l *slidingLog) check(name Name, rule Rule, at, period time.Duration, wanted int) Result {
	v := rule.check(name, l.count, wanted)
	if v.Hit() && wanted <= rule.Value {
		v.RetryAfter = l.newest(rule.Value-wanted+1) + period - at
	}
	return v
}
