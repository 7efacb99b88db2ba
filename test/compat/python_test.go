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

// runPython runs a script in the directory python, and returns its lines.
func runPython(t *testing.T, args ...string) []string {
	out, err := output("python", docstest.Python(), append([]string{"-B"}, args...)...)
	testkit.Must(t, err)
	return linesOf(out)
}

func TestReleasedPythonProgramsStillRun(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, "59c6670", func(t *testing.T, r *release) {
		for name, c := range map[string]struct{ library, server string }{
			"current":          {repoRoot(t), currentBinary(t)},
			"released package": {r.Source(t), currentBinary(t)},
			"released server":  {repoRoot(t), r.Binary(t)},
		} {
			t.Run(name, func(t *testing.T) {
				runBackEnd(t, c.server, "PYTHONPATH="+pythonPath(c.library), docstest.Python(), "-B", filepath.Join("testdata", "programs", r.Name, "main.py"))
			})
		}
	})
}

func TestPythonAPIMatchesListing(t *testing.T) {
	t.Parallel()
	checkListing(t, "testdata/api-python.txt", runPython(t, "api.py", pythonPath(repoRoot(t))), "Begin private names with an underscore.")
}

func TestPythonAPIIsBackwardCompatible(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, "59c6670", func(t *testing.T, r *release) {
		for _, change := range runPython(t, "compare.py", pythonPath(r.Source(t)), pythonPath(repoRoot(t))) {
			t.Errorf("%s\nKeep it and mark it deprecated.", change)
		}
	})
}

func TestPythonAPICheckFindsBreakingChanges(t *testing.T) {
	t.Parallel()
	const header = "from dataclasses import dataclass\nfrom typing import Protocol\n"
	const footer = "__all__ = [name for name in dir() if len(name) == 1]\n"
	var released, current string
	var want []string
	for _, c := range []struct{ was, now, want string }{
		{"def a(x: str) -> int | None: ...", "def a(x: str | int, y=1, *, z=2) -> int: ...", ""},
		{"def b(): ...", "", "b: removed"},
		{"def c(*, x=1): ...", "def c(): ...", "c(x): removed"},
		{"def d(): ...", "def d(*, x): ...", "d(x): now required"},
		{"def e(x=1): ...", "def e(x=2): ...", "e(x): has the default 2, was 1"},
		{"def f(x=1): ...", "def f(y=1, x=1): ...", "f(x): moved"},
		{"def g(x: int | str): ...", "def g(x: str): ...", "g(x): no longer accepts int"},
		{"def h() -> int: ...", "def h() -> int | None: ...", "h: can now be None"},
		{"def i(): ...", "async def i(): ...", "i: is async def, was def"},
		{"class J(ValueError): ...", "class J(Exception): ...", "J(ValueError): removed"},
		{"@dataclass\nclass K: x: int", "@dataclass\nclass K: x: int; y: int", "K.__init__(y): now required"},
		{"class L:\n def __init__(self): self.x = 1", "class L:\n def __init__(self): ...", "L.x: removed"},
		{"class M(Protocol): x: int", "class M(Protocol): x: int; y: int", "M.y: now required"},
	} {
		released, current, want = released+c.was+"\n", current+c.now+"\n", append(want, linesOf(c.want)...)
	}
	pack := func(code string) string { return filepath.Dir(tempFile(t, "statuswire.py", header+code+footer)) }
	slices.Sort(want)
	if got := runPython(t, "compare.py", pack(released), pack(current)); !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
