//go:build browser

package e2e

import "testing"

// TestElementLearnsOfDeletion needs access in the token. With a directory, a deletion ends subscriptions.
func TestElementLearnsOfDeletion(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/element-deletion.mjs")
}
