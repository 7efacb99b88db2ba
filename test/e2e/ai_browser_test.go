//go:build browser

package e2e

import "testing"

// TestPeerRangesInChromium runs page/configured/ranges.mjs, which checks that every major version in the
// client's peer ranges is installed for tests, and tests the hooks with each React and Svelte.
func TestPeerRangesInChromium(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	needNodeModules(t, "peers")
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/ranges.mjs")
}

// TestAgentsInChromium runs page/configured/ai.mjs, which tests the AI SDK examples of the
// chat guide and the agent guide verbatim.
func TestAgentsInChromium(t *testing.T) {
	t.Parallel() // mostly idle
	runWithSDKs(t, allAISDKs, "page", "configured/ai.mjs")
}

// TestAssistantInChromium runs page/configured/assistant.mjs, which drives examples/assistant: a
// random walk with faults, and many clicks under the default limits. STATUSWIRE_SEED chooses the
// walk, and with STATUSWIRE_SHOTS=DIR it saves screenshots there.
func TestAssistantInChromium(t *testing.T) { // not parallel: it streams text to several tabs
	needNodeModules(t, "../examples/assistant")
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/assistant.mjs")
}
