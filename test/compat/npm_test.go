//go:build compat

package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Pages and servers are deployed separately, so either may be the older one.
func TestClientsAndServersOfDifferentReleasesWorkTogether(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r *release) {
		t.Run("released client", func(t *testing.T) {
			t.Parallel()
			runClientTests(t, r, r.client(t), currentBinary(t))
		})
		t.Run("released server", func(t *testing.T) {
			t.Parallel()
			runClientTests(t, r, filepath.Join(repoRoot(t), "client"), r.Binary(t))
		})
	})
}

func TestNPMExportsOfEachReleaseExist(t *testing.T) {
	t.Parallel()
	args := []string{"exports.mjs"}
	for _, r := range releases {
		args = append(args, r.Name+"="+r.client(t))
	}
	_, err := output(".", "node", args...)
	testkit.Must(t, err)
}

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

func runClientTests(t *testing.T, r *release, client, server string) {
	args := []string{"--test", "--test-reporter=spec", "--test-force-exit", "client/compat.mjs"}
	if r.atLeast("db59649") {
		args = append(args, "client/compat-runs.mjs")
	}
	cmd := exec.CommandContext(t.Context(), "node", args...)
	cmd.Dir = filepath.Join(repoRoot(t), "test", "node")
	cmd.Env = append(os.Environ(), "STATUSWIRE_BIN="+server, "STATUSWIRE_CLIENT="+filepath.Join(client, "dist", "mod.js"),
		"COMPAT_RELEASED_CLIENT="+filepath.Join(r.client(t), "dist", "mod.js"), "COMPAT_SETTINGS="+freeListeners(server))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
