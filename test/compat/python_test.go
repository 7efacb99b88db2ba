//go:build compat

package compat

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// pythonPath returns the directory that has the Python package of a source tree.
func pythonPath(source string) string { return filepath.Join(source, "python", "src") }

func TestReleasedPythonProgramStillRuns(t *testing.T) {
	t.Parallel()
	forEachPairing(t, func(t *testing.T, p pairing) {
		runBackEnd(t, p.server, "PYTHONPATH="+pythonPath(p.source), docstest.Python(), "-B", filepath.Join("testdata", "programs", "main.py"))
	})
}

// listPythonExports prints the package's exports, and the public members of its classes.
const listPythonExports = `
import statuswire
for name in statuswire.__all__:
    print(name)
    value = getattr(statuswire, name)
    if isinstance(value, type):
        for member in [*dir(value), *getattr(value, "__dataclass_fields__", ())]:
            if not member.startswith("_"):
                print(f"{name}.{member}")
`

func TestReleasedPythonExportsStillExist(t *testing.T) {
	t.Parallel()
	exportsOf := func(source string) []string {
		list, err := output(pythonPath(source), docstest.Python(), "-B", "-c", listPythonExports)
		testkit.Must(t, err)
		return strings.Fields(list)
	}
	released := exportsOf(latest.Source(t))
	if !slices.Contains(released, "Client.job") {
		t.Fatalf("found only %q", released)
	}
	checkBreaks(t, "python", removals(released, exportsOf(repoRoot(t))))
}
