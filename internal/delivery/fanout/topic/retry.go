package topic

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// A stream whose leader was killed has another one after 4 to 9 seconds, and until then
// nobody says how it is (nats-server 2.15.2). So what fails is tried for longer than that
// before anybody is told.

// longestRest is how long is waited at most until the next attempt.
const maxRetryDelay = 700 * time.Millisecond

// GivesUp is true when what has failed so often since then is not to be tried again.
func (s *Shared) ShouldGiveUp(failingSince time.Time, failures int) bool {
	return s.Context.Err() != nil || failures >= s.RepairAttempts && time.Since(failingSince) >= s.RetryWindow
}

// Rest waits after so many failures, or until done.
func (s *Shared) Backoff(done <-chan struct{}, failures int) {
	pause.For(done, min(time.Duration(failures)*s.RetryWait, maxRetryDelay))
}
