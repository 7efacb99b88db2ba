//go:build e2e

package e2e

import "testing"

// TestClientRenewsToken runs node/client/renewal.mjs: sharing, revocations and a new secret on an
// open page, over every transport. It starts a server of each kind itself.
func TestClientRenewsToken(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "node", []string{"STATUSWIRE_BIN=" + binary(t)}, "client/renewal.mjs")
}
