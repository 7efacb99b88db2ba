//go:build e2e

package e2e

import "testing"

// TestClientLearnsOfDeletion needs access in the token. With a directory, a deletion ends subscriptions.
func TestClientLearnsOfDeletion(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	needNodeModules(t, "peers")
	runNodeTests(t, "node", []string{"STATUSWIRE_BIN=" + binary(t)}, "client/deletion.mjs")
}
