//go:build browser

package e2e

import "testing"

// TestElementFollowsAccessInToken runs page/configured/element-token.mjs, in which the application
// shares and removes conversations while the page is open.
func TestElementFollowsAccessInToken(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/element-token.mjs")
}
