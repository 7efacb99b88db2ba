//go:build compat

package compat

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var againstRelease = flag.Bool("against-release", false, "build each outside program against its own release, to check a new program")

// TestGoProgramOfEachReleaseRuns builds testdata/programs/<release> as a module of its own,
// which cannot import internal packages, and runs it. A program is never edited to make it
// pass: it stands for the programs that users have written.
func TestGoProgramOfEachReleaseRuns(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r *release) {
		library := repoRoot(t)
		if *againstRelease {
			library = r.Source(t)
		}
		dir := t.TempDir()
		testkit.Must(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "programs", r.Name))))
		testkit.Must(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "programs", "shared"))))
		// With the library's own requirements nothing is downloaded or compiled again.
		for _, name := range []string{"go.mod", "go.sum"} {
			text, err := os.ReadFile(filepath.Join(library, name))
			testkit.Must(t, err)
			testkit.Must(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
		}
		_, err := output(dir, "go", "mod", "edit", "-module=example.com/outside", "-require="+modulePath+"@v0.0.0", fmt.Sprintf("-replace=%s=%s", modulePath, library))
		testkit.Must(t, err)
		out, err := output(dir, "go", "run", ".", t.TempDir())
		testkit.Must(t, err)
		if strings.TrimSpace(out) != "ok" {
			t.Errorf("the program printed %q, want ok", out)
		}
	})
}
