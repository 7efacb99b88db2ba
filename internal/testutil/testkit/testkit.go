// Package testkit has the helpers that all tests share: failing on an error, and waiting
// for a condition. It imports nothing of this module, so any test may use it.
package testkit

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// WaitLimit is the timeout for any event that a test expects. It only determines how soon a
// broken test fails, so it is long enough for a leader election on an overloaded machine.
const WaitLimit = 2 * time.Minute

// The polling interval grows from minPoll to maxPoll. Most conditions hold almost at once, and
// polling the others should not compete for CPU with the code under test.
const (
	minPoll = time.Millisecond
	maxPoll = 20 * time.Millisecond
)

// Must fails the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Seeds returns how many seeds a property test tries: all of them, or a quarter with -short.
func Seeds(all uint64) uint64 {
	if testing.Short() {
		return max(1, all/4)
	}
	return all
}

// Eventually waits until condition returns true, and fails the test after WaitLimit.
// The failure message includes what.
func Eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	if !Poll(condition) {
		t.Fatalf("timed out after %v: %s", WaitLimit, what)
	}
}

// Poll reports whether condition returned true within WaitLimit. It is for callers that
// write their own failure message, or that run outside the test's goroutine.
func Poll(condition func() bool) bool {
	deadline := time.Now().Add(WaitLimit)
	backoff := pause.Backoff{First: minPoll, Max: maxPoll}
	for {
		// Read the clock first, so that a stalled process gets one more attempt.
		expired := time.Now().After(deadline)
		if condition() {
			return true
		}
		if expired {
			return false
		}
		time.Sleep(backoff.Next())
	}
}
