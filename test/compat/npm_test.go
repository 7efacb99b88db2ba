//go:build compat

package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The files are in test/node/client.
func TestClientServerVersionSkew(t *testing.T) {
	t.Parallel()
	forEachPairing(t, func(t *testing.T, p pairing) {
		files := []string{"client/compat-powercut.mjs"}
		if p.isMixed {
			files = append(files, "client/compat.mjs", "client/compat-runs.mjs", "client/compat-jobs.mjs")
		}
		cmd := exec.CommandContext(t.Context(), "node", append([]string{"--test", "--test-reporter=spec", "--test-force-exit"}, files...)...)
		cmd.Dir = filepath.Join(repoRoot(t), "test", "node")
		cmd.Env = append(os.Environ(), "STATUSWIRE_BIN="+p.server, "STATUSWIRE_CLIENT="+filepath.Join(p.client, "dist", "mod.js"),
			"COMPAT_RELEASED_CLIENT="+filepath.Join(latest.client(t), "dist", "mod.js"))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	})
}

func TestReleasedNPMExportsStillExist(t *testing.T) {
	t.Parallel()
	exportsOf := func(client string) []string {
		list, err := output(".", "node", "exports.mjs", client)
		testkit.Must(t, err)
		return strings.Split(list, "\n")
	}
	released := exportsOf(latest.client(t))
	for _, known := range []string{"import . connect", "require . connect", "import . Status"} {
		if !slices.Contains(released, known) {
			t.Fatalf("did not find %q in %q", known, released)
		}
	}
	checkBreaks(t, "npm", removals(released, exportsOf(currentClient(t))))
}

// currentClient returns the directory of the npm package under test.
func currentClient(t *testing.T) string { return filepath.Join(repoRoot(t), "client") }

// client returns the directory of the release's npm package, built with its own lock file.
func (r *release) client(t *testing.T) string {
	t.Helper()
	src := r.Source(t)
	return r.cached(t, "client-"+runtime.GOOS+"-"+runtime.GOARCH, func(dir string) error {
		if err := os.CopyFS(dir, os.DirFS(filepath.Join(src, "client"))); err != nil {
			return err
		}
		if _, err := output(src, "cp", "LICENSE", filepath.Dir(dir)); err != nil {
			return err
		}
		if _, err := output(dir, "npm", "ci", "--prefer-offline", "--no-audit", "--no-fund"); err != nil {
			return err
		}
		_, err := output(dir, "npm", "run", "build")
		return err
	})
}
