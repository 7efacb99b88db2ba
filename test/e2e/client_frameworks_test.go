//go:build frameworks

package e2e

import "testing"

// TestClientPackage runs node/client/package.mjs, which installs the packed npm package into an
// empty project, type-checks and bundles it, and runs it in Chromium.
func TestClientPackage(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "node", []string{"STATUSWIRE_BIN=" + binary(t)}, "client/package.mjs")
}

// TestClientPackageWithAccessInToken repeats the tests of node/client/package.mjs that start a server.
func TestClientPackageWithAccessInToken(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	env := tokenDirectory.env("STATUSWIRE_BIN=" + binary(t))
	runNodeTests(t, "node", env, "--test-name-pattern=^in Chromium$", "client/package.mjs")
}
