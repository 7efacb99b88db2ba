package pause

import "time"

// origin is the common reference of all aligned times. Unlike time.Time.Truncate, it keeps them
// on the monotonic clock.
var origin = time.Now()

// Align rounds t down to a process-wide grid with the given step. Timers that expire together
// share one wake-up, which costs an idle process more than the work of most timers.
func Align(t time.Time, step time.Duration) time.Time {
	if step <= 0 {
		return t
	}
	return t.Add(-(t.Sub(origin)%step + step) % step)
}
