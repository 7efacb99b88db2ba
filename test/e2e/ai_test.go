//go:build e2e

//test:tier check

package e2e

import "testing"

// aiSDKVersions are the major versions of the AI SDK in the client's peer range.
var aiSDKVersions = []string{"6", "7"}

// runWithEachSDK runs Node.js tests once for each of them.
func runWithEachSDK(t *testing.T, dir string, files ...string) {
	t.Helper()
	needClient(t)
	needNodeModules(t, "peers")
	for _, version := range aiSDKVersions {
		t.Run("sdk"+version, func(t *testing.T) {
			runNodeTests(t, dir, []string{"STATUSWIRE_BIN=" + binary(t), "AI_SDK=" + version}, files...)
		})
	}
}

// TestChatTransport runs node/client/ai.mjs, which tests the JavaScript server library and the
// AI SDK transport, with and without runs.
func TestChatTransport(t *testing.T) {
	t.Parallel() // mostly idle
	runWithEachSDK(t, "node", "client/ai.mjs")
}

// TestChatTurns runs node/client/turns.mjs, which tests chats with several tabs and users:
// turns, approvals, retries and snapshots. controllers.mjs tests who may approve,
// before-turns.mjs the programs of release 0.3, and saving.mjs the code that saves an answer.
func TestChatTurns(t *testing.T) {
	t.Parallel() // mostly idle
	runWithEachSDK(t, "node", "client/turns.mjs", "client/controllers.mjs", "client/before-turns.mjs", "client/saving.mjs")
}

// TestPeerRangesInChromium runs page/configured/ranges.mjs, which checks that every major version in the
// client's peer ranges is installed for tests, and tests the hooks with each React and Svelte.
//
//test:browser
func TestPeerRangesInChromium(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	needNodeModules(t, "peers")
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/ranges.mjs")
}

// TestAgentsInChromium runs page/configured/ai.mjs, which tests the AI SDK examples of the
// chat guide and the agent guide verbatim.
//
//test:browser
func TestAgentsInChromium(t *testing.T) {
	t.Parallel() // mostly idle
	runWithEachSDK(t, "page", "configured/ai.mjs")
}

// TestAssistantInChromium runs page/configured/assistant.mjs, which drives examples/assistant: a
// random walk with faults, and many clicks under the default limits. STATUSWIRE_SEED chooses the
// walk, and with STATUSWIRE_SHOTS=DIR it saves screenshots there.
//
//test:browser
func TestAssistantInChromium(t *testing.T) { // not parallel: it streams text to several tabs
	needNodeModules(t, "../examples/assistant")
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/assistant.mjs")
}
