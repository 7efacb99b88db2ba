//go:build release

package e2e

import "testing"

// TestAssistantInFirefoxAndWebKit runs page/configured/engines.mjs, which drives examples/assistant,
// an explicit Stop, and going back to a page with a shared socket.
func TestAssistantInFirefoxAndWebKit(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	needNodeModules(t, "peers", "../examples/assistant")
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/engines.mjs")
}

// TestAssistantUI runs page/configured/assistant-ui.mjs, which edits messages in assistant-ui with
// its runtimes for the AI SDK and for AG-UI.
func TestAssistantUI(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	needNodeModules(t, "assistant-ui")
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/assistant-ui.mjs")
}

// In CI, TestChatTransport and TestAgentsInChromium cover these versions.
func TestChatTurnsWithOlderSDKs(t *testing.T) {
	t.Parallel() // mostly idle
	runWithSDKs(t, olderAISDKs, "node", chatTurnTests...)
}
