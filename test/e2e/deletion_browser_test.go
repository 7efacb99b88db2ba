//go:build browser

package e2e

import "testing"

// TestElementLearnsOfDeletion needs access in the token. With a directory, a deletion ends subscriptions.
func TestElementLearnsOfDeletion(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/element-deletion.mjs")
}

// TestLostContentLeavesEveryPage crosses each loss with each state of a run and each kind of page.
func TestLostContentLeavesEveryPage(t *testing.T) {
	t.Parallel()
	needClient(t)
	withEachDirectory(t, func(t *testing.T, d directoryKind) {
		runNodeTests(t, "page", d.env("STATUSWIRE_BIN="+binary(t)), "losses/table.mjs")
	})
}
