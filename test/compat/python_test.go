//go:build compat

package compat

import (
	"path/filepath"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
)

// pythonPath returns the directory that has the Python package of a source tree.
func pythonPath(source string) string { return filepath.Join(source, "python", "src") }

func TestReleasedPythonProgramStillRuns(t *testing.T) {
	t.Parallel()
	forEachPairing(t, func(t *testing.T, p pairing) {
		runBackEnd(t, p.server, "PYTHONPATH="+pythonPath(p.source), docstest.Python(), "-B", filepath.Join("testdata", "programs", "main.py"))
	})
}
