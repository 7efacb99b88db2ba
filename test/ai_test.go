//go:build e2e

package test

import "testing"

// TestChatTransport runs node/client/ai.mjs: the JavaScript library for back ends, and
// the AI SDK transport with back ends that use runs and with those that do not.
func TestChatTransport(t *testing.T) {
	t.Parallel() // it mostly waits
	needClient(t)
	runNodeTests(t, "node", []string{"STATUSWIRE_BIN=" + binary(t)}, "client/ai.mjs")
}

// TestAgentsInChromium runs page/configured/ai.mjs: the AI SDK example of the client's
// README and the agent how-to, as they are printed.
func TestAgentsInChromium(t *testing.T) {
	t.Parallel() // it mostly waits
	needClient(t)
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/ai.mjs")
}
