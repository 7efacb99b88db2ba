//go:build e2e

package e2e

import "testing"

// TestJobCallWithBullMQAndLangGraph tests the npm client's job call with the real frameworks.
func TestJobCallWithBullMQAndLangGraph(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "queue", []string{"STATUSWIRE_BIN=" + binary(t)}, "bullmq.mjs", "langgraph.mjs", "models.mjs", "model-outcomes.mjs")
}
