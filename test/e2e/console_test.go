//go:build e2e

package e2e

import (
	"strings"
	"testing"
)

func TestConsoleIsDisabledOnSharedListener(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--admin-http", "http")
	wantNoConsole(t, s)
	if strings.Contains(s.logWithBanner(t), "/console/") {
		t.Errorf("the start banner names a console:\n%s", s.Log())
	}
}
