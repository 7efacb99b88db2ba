//go:build e2e

package e2e

import (
	"strings"
	"testing"
)

// TestLowFileLimitFailsStartup checks that the error reports the limit and how to raise it.
func TestLowFileLimitFailsStartup(t *testing.T) {
	t.Parallel()
	s := launchWithFileLimit(t, 64)
	<-s.exited
	if s.err == nil || !strings.Contains(s.Log(), "the open file limit is 64") || !strings.Contains(s.Log(), "ulimit -n") {
		t.Errorf("%v\n%s", s.err, s.Log())
	}
}
