//go:build browser

package e2e

import "testing"

// TestRetriesWithRealQueue runs queue/retry.mjs: the how-to on retries and long approvals, with
// BullMQ on Redis and the page in Chromium.
func TestRetriesWithRealQueue(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	needNodeModules(t, "page")
	runNodeTests(t, "queue", []string{"STATUSWIRE_BIN=" + binary(t)}, "retry.mjs")
}
