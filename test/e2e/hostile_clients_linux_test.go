//go:build e2e

package e2e

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
)

// TestClientsAreServedBesideHostileOnes has every kind of hostile client, at rates that a busy
// machine can serve.
func TestClientsAreServedBesideHostileOnes(t *testing.T) { // not parallel: the load lasts a fixed time
	opts := bench.DefaultSiege()
	opts.Browsers, opts.Rate, opts.Changes = 5, 10, 2
	opts.Hostile = bench.Hostile{JunkTokens: 10, Origins: 10, Idle: 20, HalfRequests: 10, Pings: 2000, Joiners: 1}
	opts.Duration, opts.Rest = 8*time.Second, 0
	testHostileLoad(t, opts)
}
