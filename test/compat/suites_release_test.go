//go:build compat && release && linux

package compat

import "testing"

func TestReleasedBackEndTests(t *testing.T) {
	t.Parallel()
	runSuites(t, backEndSuites)
}
