//go:build compat

package compat

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// releases is the list of released commits, oldest first.
var releases = []*release{
	{Name: "0.1", Commit: "eef58af1228b155b11c6037047414acf439047bc", Format: 1},
	{Name: "0.2", Commit: "3b1b47a12654c2e2b884fa0d7e237d5e8ec63b2d", Format: 2},
	{Name: "0.3", Commit: "db59649bc8e1ba7302775a2699a0dfffbf7edd05", Format: 2},
	{Name: "0.4", Commit: "59c6670b28fee03c474d921bdb348daa664cf92b", Format: 2},
	{Name: "0.5", Commit: "5a9b1c901d461ae8acc0e51312677d6a41e996e9", Format: 2},
	{Name: "0.6", Commit: "118e086e50d5145e580ab202dd55c5355738f8ee", Format: 2},
	{Name: "0.7", Commit: "0bd1ad42fe452a8c7f9661f09c9b5b627c917e89", Format: 2},
	{Name: "0.8", Commit: "01cf7da5d8d8ed70e7bc8af2fe6e2f0ed3cb5f4d", Format: 2},
	{Name: "0.9", Commit: "34e073e1b7b73ef89a241e9b8db6c5c17ec86299", Format: 2},
}

// latest is the only release whose programs and nodes must work with the current code.
var latest = releases[len(releases)-1]

// release is a released commit.
type release struct {
	Name   string // the version
	Commit string // the full hash
	Format int    // the data format that it writes
}

// releasesSince returns the named release and all later ones.
func releasesSince(first string) []*release {
	return releases[slices.IndexFunc(releases, func(r *release) bool { return r.Name == first }):]
}

// atLeast reports whether r is the named release or a later one.
func (r *release) atLeast(name string) bool { return slices.Contains(releasesSince(name), r) }

// forEachRelease runs check for each release, as parallel subtests.
func forEachRelease(t *testing.T, check func(*testing.T, *release)) {
	forEachReleaseSince(t, releases[0].Name, check)
}

// forEachReleaseSince is forEachRelease for a feature that the named release introduced.
func forEachReleaseSince(t *testing.T, first string, check func(*testing.T, *release)) {
	for _, r := range releasesSince(first) {
		t.Run(r.Name, func(t *testing.T) {
			t.Parallel()
			check(t, r)
		})
	}
}

// forEachChangeSince runs check for the upgrade from the named release and from each later one, and for
// the rollback to the latest. It passes the paths of the two binaries.
func forEachChangeSince(t *testing.T, first string, check func(t *testing.T, before, after string)) {
	forEachReleaseSince(t, first, func(t *testing.T, r *release) { check(t, r.Binary(t), currentBinary(t)) })
	t.Run("rollback", func(t *testing.T) {
		t.Parallel()
		check(t, currentBinary(t), latest.Binary(t))
	})
}

// Source returns the directory of the release's source tree. Tests must not change it.
func (r *release) Source(t testing.TB) string {
	t.Helper()
	return r.cached(t, "src", func(dir string) error {
		if _, err := output(repoRoot(t), "git", "cat-file", "-e", r.Commit+"^{commit}"); err != nil {
			return fmt.Errorf("commit %s is not in this clone; the compatibility tests need the full git history (after a shallow clone, run `git fetch --unshallow`): %w", r.Commit, err)
		}
		archive := dir + ".tar"
		if _, err := output(repoRoot(t), "git", "archive", "--output", archive, r.Commit); err != nil {
			return err
		}
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
		if _, err := output(dir, "tar", "-xf", archive); err != nil {
			return err
		}
		return shareDependencies(dir)
	})
}

// Binary returns the path of the release's program.
func (r *release) Binary(t testing.TB) string {
	t.Helper()
	src := r.Source(t)
	name := strings.Join([]string{"statuswire", runtime.Version(), runtime.GOOS, runtime.GOARCH}, "-")
	return r.cached(t, name, func(path string) error {
		return goBuild(src, append(r.buildFlags(), "-o", path, "./cmd/statuswire")...)
	})
}

// repoRoot returns the root of the current source tree.
func repoRoot(t testing.TB) string {
	t.Helper()
	root, err := filepath.Abs(filepath.Join("..", ".."))
	testkit.Must(t, err)
	return root
}

// currentBinary returns the path of the program under test: STATUSWIRE_BIN, or
// bin/statuswire.
func currentBinary(t testing.TB) string {
	t.Helper()
	bin := os.Getenv("STATUSWIRE_BIN")
	if bin == "" {
		bin = filepath.Join(repoRoot(t), "bin", "statuswire")
	}
	bin, err := filepath.Abs(bin)
	testkit.Must(t, err)
	if _, err := os.Stat(bin); err != nil {
		t.Fatalf("%v: run `make test-compat`, or set STATUSWIRE_BIN", err)
	}
	return bin
}

// output runs a program in dir and returns its standard output. The error of a failed run
// includes everything that it printed.
func output(dir, program string, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return stdout.String(), fmt.Errorf("%s %s: %w\n%s%s", program, strings.Join(args, " "), err, &stdout, &stderr)
	}
	return stdout.String(), nil
}

// make build-releases runs this test alone, to fill the cache.
func TestReleasesBuild(t *testing.T) {
	t.Parallel()
	t.Run("npm client", func(t *testing.T) {
		t.Parallel()
		_, err := os.Stat(filepath.Join(latest.client(t), "dist", "mod.js"))
		testkit.Must(t, err)
	})
	forEachRelease(t, func(t *testing.T, r *release) {
		built, err := buildinfo.ReadFile(r.Binary(t))
		testkit.Must(t, err)
		released, err := output(".", "git", "show", r.Commit+":go.mod")
		testkit.Must(t, err)
		for _, module := range built.Deps {
			if isNATSModule(module.Path) && !strings.Contains(released, module.Path+" "+module.Version) {
				t.Errorf("the binary has %s %s, which the release did not use", module.Path, module.Version)
			}
		}
	})
}
