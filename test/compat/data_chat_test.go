//go:build compat

package compat

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// useSharedChat runs chat.mjs with the npm client that matches the node's binary. The chat must
// have f.chatRounds rounds, and gets one more.
func (f *fixture) useSharedChat(t *testing.T, n *node) {
	source := repoRoot(t)
	if n.bin != currentBinary(t) {
		source = f.release.Source(t)
	}
	// Node.js runs the client's TypeScript as it is. The copy finds its peers in the current client.
	client := t.TempDir()
	testkit.Must(t, os.CopyFS(client, os.DirFS(filepath.Join(source, "client", "src"))))
	testkit.Must(t, os.Symlink(filepath.Join(currentClient(t), "node_modules"), filepath.Join(client, "node_modules")))
	writeFile(t, filepath.Join(client, "package.json"), `{"type":"module"}`)
	_, err := output(".", "node", "chat.mjs", client, n.httpAddr, f.bearer["chat"], f.tokens["alice"], strconv.Itoa(f.chatRounds))
	testkit.Must(t, err)
	f.chatRounds++
}
