// Package pause provides the ways in which goroutines wait: a cancellable sleep, a ticker loop, a
// wake-up signal, an exponential backoff and staggered periodic calls.
package pause

import "time"

// For waits for d or until done is closed, and reports whether the full duration elapsed first.
// done is usually a context's Done channel.
func For(done <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-done:
		return false
	}
	select {
	case <-done: // if both were ready, done wins
		return false
	default:
		return true
	}
}

// Ticks returns an iterator that yields at each tick of a time.Ticker until done is closed. Unlike
// a loop around For, it does not drift by the time that the loop body takes.
func Ticks(done <-chan struct{}, interval time.Duration) func(yield func() bool) {
	return func(yield func() bool) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				if !yield() {
					return
				}
			case <-done:
				return
			}
		}
	}
}

// Wake signals the goroutine that receives from wake, a channel with a buffer of one. It never
// blocks: if a signal is already pending, that one stands for both.
func Wake(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
