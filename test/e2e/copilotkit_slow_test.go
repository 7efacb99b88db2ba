//go:build release

package e2e

import "testing"

// TestCopilotKit runs copilotkit/runner.mjs: the how-to's runner in two instances of CopilotKit's
// runtime, with CopilotKit's own client.
func TestCopilotKit(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "copilotkit", []string{"STATUSWIRE_BIN=" + binary(t)}, "runner.mjs")
}
