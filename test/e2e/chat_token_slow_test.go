//go:build release

package e2e

import (
	"path"
	"slices"
	"strings"
	"testing"
)

// TestChatsWithAccessInToken runs the client's chat suites with the newest AI SDK and access in the
// token. CI has time only for the built-in directory: see TestChatTransport, TestChatTurns, TestAGUI
// and TestPythonChats.
func TestChatsWithAccessInToken(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	needNodeModules(t, "peers")
	env := tokenDirectory.env("STATUSWIRE_BIN="+binary(t), "AI_SDK="+newestAISDK[0])
	otherChatTests := []string{"client/ai.mjs", "client/ag-ui.mjs", "client/python-chat.mjs", "client/chat-guards.mjs"}
	for _, file := range slices.Concat(chatTurnTests, otherChatTests) {
		t.Run(strings.TrimSuffix(path.Base(file), ".mjs"), func(t *testing.T) {
			t.Parallel()
			runNodeTests(t, "node", env, file)
		})
	}
}
