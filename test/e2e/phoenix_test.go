//go:build browser

package e2e

import "testing"

// TestPhoenixClients runs page/configured/phoenix.mjs: the code of the migration guide with
// the npm phoenix client, 1.7 and 1.8, in Node and Chromium.
func TestPhoenixClients(t *testing.T) {
	t.Parallel()
	needClient(t)
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/phoenix.mjs")
}
