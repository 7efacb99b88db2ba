//go:build e2e

package e2e

import "testing"

// TestPythonChats runs node/client/python-chat.mjs, which compares the turns of the Python package
// with those of the npm library, and chat-guards.mjs, which tests who may approve with each.
// The package's other tests are in python/tests.
func TestPythonChats(t *testing.T) {
	t.Parallel()
	needClient(t)
	runNodeTests(t, "node", []string{"STATUSWIRE_BIN=" + binary(t)}, "client/python-chat.mjs", "client/chat-guards.mjs")
}
