//go:build e2e

package e2e

import "testing"

// TestChatTransport runs node/client/ai.mjs, which tests the JavaScript server library and the
// AI SDK transport, with and without runs.
func TestChatTransport(t *testing.T) {
	t.Parallel() // mostly idle
	runWithSDKs(t, allAISDKs, "node", "client/ai.mjs")
}

// TestChatTurns runs node/client/turns.mjs, which tests chats with several tabs and users:
// turns, approvals, retries and snapshots. controllers.mjs tests who may approve,
// plain-chats.mjs pages with their own useChat, saving.mjs the code that saves an answer, and
// lasting.mjs that no saved message and no decision is lost.
func TestChatTurns(t *testing.T) {
	t.Parallel() // mostly idle
	runWithSDKs(t, newestAISDK, "node", chatTurnTests...)
}
