package pause

import "time"

// Backoff yields the delays between retries: First, and then twice the previous delay, up to Max.
// It is not safe for concurrent use.
type Backoff struct {
	First, Max time.Duration

	last time.Duration // zero before the first delay
}

// Next returns the next delay.
func (b *Backoff) Next() time.Duration {
	if b.last == 0 {
		b.last = b.First
	} else {
		b.last = min(2*b.last, b.Max)
	}
	return b.last
}

// Wait sleeps for the next delay. It returns false if done is closed first.
func (b *Backoff) Wait(done <-chan struct{}) bool { return For(done, b.Next()) }

// Reset makes First the next delay again.
func (b *Backoff) Reset() { b.last = 0 }
