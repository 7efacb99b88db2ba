//go:build e2e

package test

import "testing"

// TestChatTransport runs node/client/ai.mjs, which tests the JavaScript server library and the
// AI SDK transport, with and without runs.
func TestChatTransport(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "node", []string{"STATUSWIRE_BIN=" + binary(t)}, "client/ai.mjs")
}

// TestAgentsInChromium runs page/configured/ai.mjs, which tests the AI SDK examples of the
// client's README and the agent guide verbatim.
func TestAgentsInChromium(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/ai.mjs")
}
