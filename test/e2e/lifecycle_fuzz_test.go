//go:build e2e

package e2e

import (
	"flag"
	"testing"
	"time"
)

// FuzzLifecycle drives client connections against the whole app. The input chooses connects,
// subscriptions, requests, disconnects, kicks, access changes and publishes, and how the
// operations are split into frames. At each quiescent point and at the end, the results are
// compared with a model:
//
//   - Each subject's statuses arrive in order, without duplicates or gaps.
//   - A user receives nothing without access, except within grantLag of a change.
//   - A client that stays subscribed receives every status.
//   - A client that loses access receives the statuses acknowledged before.
//   - A queue group loses no status.
//   - A user is present exactly when they have a subscription.
//   - The gateway's counters match its subscriptions.
//   - Each rejected or ended SUB gets exactly one error.
//   - Nothing is leaked after the last connection closes.
func FuzzLifecycle(f *testing.F) {
	if flag.Lookup("test.fuzz").Value.String() != "" {
		lifecycleTimeout = 8 * time.Second // the fuzzing engine treats a run as hung after 10 s
		grantLag = time.Second
	}
	apps := newFuzzApps(f)
	for _, seed := range lifecycleSeeds() {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, input []byte) { runLifecycle(t, apps, input) })
}
