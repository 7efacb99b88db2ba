//go:build browser

package e2e

import "testing"

// The manual's pages for NATS clients show a refused login, a whole answer and older statuses.
func TestManualNATSPages(t *testing.T) {
	t.Parallel()
	needClient(t)
	needNodeModules(t, "node", "page")
	runNodeTests(t, "page", tokenDirectory.env("STATUSWIRE_BIN="+binary(t)), "configured/nats-pages.mjs")
}
