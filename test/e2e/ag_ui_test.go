//go:build e2e

package e2e

import "testing"

// TestAGUI runs node/client/ag-ui.mjs, which tests AG-UI threads with the real AG-UI client:
// several tabs, a killed server, cancel, interrupts, retries, snapshots and the how-to.
func TestAGUI(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "node", []string{"STATUSWIRE_BIN=" + binary(t)}, "client/ag-ui.mjs")
}
