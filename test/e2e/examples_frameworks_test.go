//go:build frameworks

package e2e

import "testing"

// TestFrameworkExamples drives the timeline pages in examples/ in Chromium, through their
// development servers.
func TestFrameworkExamples(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	s := startStatuswire(t, "--demo")
	runNodeTests(t, "page", append(nodeEnv(t, s), "STATUSWIRE_METRICS="+s.Metrics), "configured/frameworks.mjs")
}
