//go:build e2e

package e2e

import "testing"

// TestLateWorkersAndAnswers runs node/client/late.mjs, which tests jobs, answers and webhooks that
// come after a run's timeout, its age limit or its deletion.
func TestLateWorkersAndAnswers(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	needNodeModules(t, "peers")
	withEachDirectory(t, func(t *testing.T, d directoryKind) {
		runNodeTests(t, "node", d.env("STATUSWIRE_BIN="+binary(t)), "client/late.mjs")
	})
}
