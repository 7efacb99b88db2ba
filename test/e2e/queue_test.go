//go:build e2e

//test:tier check

package e2e

import "testing"

// TestRetriesWithRealQueue runs queue/retry.mjs: the how-to on retries and long approvals, with
// BullMQ on Redis and the page in Chromium.
//
//test:browser
func TestRetriesWithRealQueue(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	needNodeModules(t, "page")
	runNodeTests(t, "queue", []string{"STATUSWIRE_BIN=" + binary(t)}, "retry.mjs")
}

// TestJobCallWithBullMQAndLangGraph tests the npm client's job call with the real frameworks.
func TestJobCallWithBullMQAndLangGraph(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "queue", []string{"STATUSWIRE_BIN=" + binary(t)}, "bullmq.mjs", "langgraph.mjs")
}
