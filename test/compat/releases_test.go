//go:build compat

package compat

import (
	"bytes"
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
	{Name: "eef58af", Commit: "eef58af1228b155b11c6037047414acf439047bc", Format: 1},  // 0.1
	{Name: "3b1b47a", Commit: "3b1b47a12654c2e2b884fa0d7e237d5e8ec63b2d", Format: 2},  // 0.2
	{Name: "db59649", Commit: "db59649bc8e1ba7302775a2699a0dfffbf7edd05", Format: 2},  // 0.3
	{Name: "59c6670", Commit: "59c6670b28fee03c474d921bdb348daa664cf92b", Format: 2},  // 0.4
	{Name: "5a9b1c9", Commit: "5a9b1c901d461ae8acc0e51312677d6a41e996e9", Format: 2},  // 0.5
	{Name: "118e086e", Commit: "118e086e50d5145e580ab202dd55c5355738f8ee", Format: 2}, // 0.6
	{Name: "0bd1ad42", Commit: "0bd1ad42fe452a8c7f9661f09c9b5b627c917e89", Format: 2}, // 0.7
	{Name: "01cf7da5", Commit: "01cf7da5d8d8ed70e7bc8af2fe6e2f0ed3cb5f4d", Format: 2}, // 0.8
}

// release is a released commit.
type release struct {
	Name   string // names its fixtures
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
	forEachOf(t, releasesSince(first), check)
}

func forEachOf(t *testing.T, selected []*release, check func(*testing.T, *release)) {
	for _, r := range selected {
		t.Run(r.Name, func(t *testing.T) {
			t.Parallel()
			check(t, r)
		})
	}
}

// Source returns the directory of the release's source tree. Tests must not change it.
func (r *release) Source(t testing.TB) string {
	t.Helper()
	return r.cached(t, "src", func(dir string) error {
		if _, err := output(repoRoot(t), "git", "cat-file", "-e", r.Commit+"^{commit}"); err != nil {
			return fmt.Errorf("commit %s is not in this clone; the compatibility tests need the full git history (after a shallow clone, run `git fetch --unshallow`): %w", r.Name, err)
		}
		archive := dir + ".tar"
		if _, err := output(repoRoot(t), "git", "archive", "--output", archive, r.Commit); err != nil {
			return err
		}
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
		_, err := output(dir, "tar", "-xf", archive)
		return err
	})
}

// defaultSettings returns the relative path of the release's file with every setting.
func (r *release) defaultSettings() string {
	if r.atLeast("0bd1ad42") {
		return "config/defaults.conf"
	}
	return "statuswire.conf"
}

// Binary returns the path of the release's program.
func (r *release) Binary(t testing.TB) string {
	t.Helper()
	src := r.Source(t)
	name := strings.Join([]string{"statuswire", runtime.Version(), runtime.GOOS, runtime.GOARCH}, "-")
	return r.cached(t, name, func(path string) error {
		return goBuild(src, "-o", path, "./cmd/statuswire")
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
	forEachRelease(t, func(t *testing.T, r *release) {
		if _, err := os.Stat(filepath.Join(r.client(t), "dist", "mod.js")); err != nil {
			t.Error(err)
		}
		for _, bin := range []string{r.Binary(t), currentBinary(t)} {
			help, err := output(t.TempDir(), bin, "--help")
			testkit.Must(t, err)
			if !strings.Contains(help, "serve") {
				t.Errorf("%s --help does not list the command serve:\n%s", bin, help)
			}
		}
	})
}
