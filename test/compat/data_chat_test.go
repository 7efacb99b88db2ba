//go:build compat

package compat

import (
	"path/filepath"
	"strconv"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// useSharedChat runs chat.mjs with the npm client that matches the node's binary. The chat must
// have f.chatRounds rounds, and gets one more.
func (f *fixture) useSharedChat(t *testing.T, n *node) {
	client := filepath.Join(repoRoot(t), "client")
	if n.bin != currentBinary(t) {
		client = f.release.client(t)
	}
	_, err := output(".", "node", "chat.mjs", client, n.httpAddr, f.bearer["chat"], f.tokens["alice"], strconv.Itoa(f.chatRounds))
	testkit.Must(t, err)
	f.chatRounds++
}
