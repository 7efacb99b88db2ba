//go:build load

package e2e

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
)

// TestStressClientsAreServedUnderHostileLoad is a short version of the hostile-load benchmark.
// It checks only properties that do not depend on the machine's speed.
func TestStressClientsAreServedUnderHostileLoad(t *testing.T) {
	opts := bench.DefaultSiege()
	opts.Browsers, opts.Changes = 30, 6
	opts.Hostile = bench.Hostile{JunkTokens: 60, Origins: 100, Idle: 300, HalfRequests: 100, Pings: 2000, Joiners: 20}
	opts.Duration, opts.Rest = 8*time.Second, 0
	testHostileLoad(t, opts)
}
