package topic

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// After its leader crashes, a stream takes 4 to 9 seconds to elect a new one, and reports no
// state until then (nats-server 2.15.2). Failed reads are therefore retried for longer than
// that before subscriptions are ended.

// maxRetryDelay caps the delay between attempts.
const maxRetryDelay = 700 * time.Millisecond

// ShouldGiveUp reports whether an operation that has been failing since failingSince should no
// longer be retried.
func (s *Shared) ShouldGiveUp(failingSince time.Time, failures int) bool {
	if s.Context.Err() != nil {
		return true
	}
	return failures >= s.RepairAttempts && time.Since(failingSince) >= s.RetryWindow
}

// Backoff sleeps for a time that grows with failures, or until done is closed.
func (s *Shared) Backoff(done <-chan struct{}, failures int) {
	pause.For(done, min(time.Duration(failures)*s.RetryWait, maxRetryDelay))
}
