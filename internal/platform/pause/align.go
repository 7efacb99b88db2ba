package pause

import "time"

// origin is the common reference of all aligned times. Unlike time.Time.Truncate, it keeps them
// on the monotonic clock.
var origin = time.Now()

// align rounds t down to a process-wide grid with the given step. Timers that expire together
// share one wake-up, which costs an idle process more than the work of most timers.
func align(t time.Time, step time.Duration) time.Time {
	if step <= 0 {
		return t
	}
	return t.Add(-(t.Sub(origin)%step + step) % step)
}

// slotsPerInterval is the number of wake-ups per interval that Deadline allows. Fewer would make
// the batches of a large server long enough to delay other work.
const slotsPerInterval = 250

// Deadline returns a time up to 0.4 % earlier than interval after now, for a timer that each of
// many connections has.
func Deadline(now time.Time, interval time.Duration) time.Time {
	return align(now.Add(interval), interval/slotsPerInterval)
}

// UntilAligned is like For, but ends on the grid of the interval, after at least half of it. It is for
// the frequent loops that an idle process has.
func UntilAligned(done <-chan struct{}, interval time.Duration) bool {
	now := time.Now()
	return For(done, align(now.Add(interval*3/2), interval).Sub(now))
}
