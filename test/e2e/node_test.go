//go:build e2e

package e2e

import "testing"

// TestUnmodifiedBrowserClients runs node/, which tests the published nats-core and nats.ws with
// only the `servers` and `token` options.
func TestUnmodifiedBrowserClients(t *testing.T) {
	t.Parallel()
	nodeTestsWithLedger(t, startStatuswire(t), fileNames(t, "../node/*.test.mjs")...)
}

// nodeTestsWithLedger runs tests from node/ and compares the events that they caused with the
// audit log. It returns the final metrics.
func nodeTestsWithLedger(t *testing.T, s *statuswire, files ...string) map[string]float64 {
	t.Helper()
	file := ledgerFile(t)
	runNodeTests(t, "node", append(nodeEnv(t, s), "STATUSWIRE_LEDGER="+file), files...)
	metrics := metricsText(t, s)
	l := newLedger()
	l.read(t, file)
	records := flushedAudit(t, s)
	l.check(t, records)
	l.wantNoSecrets(t, s, metrics, records)
	return parseMetrics(t, metrics)
}
