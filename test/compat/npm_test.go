//go:build compat

package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Pages and servers are deployed separately, so either may be the older one.
func TestClientsAndServersOfDifferentReleasesWorkTogether(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r *release) {
		t.Run("released client", func(t *testing.T) {
			t.Parallel()
			runClientTests(t, r.client(t), currentBinary(t))
		})
		t.Run("released server", func(t *testing.T) {
			t.Parallel()
			runClientTests(t, filepath.Join(repoRoot(t), "client"), r.Binary(t))
		})
	})
}

// client returns the directory of the release's npm package, built with its own lock file.
func (r *release) client(t *testing.T) string {
	t.Helper()
	src := r.Source(t)
	return r.cached(t, "client", func(dir string) error {
		if _, err := output(src, "cp", "-R", "client", "LICENSE", filepath.Dir(dir)); err != nil {
			return err
		}
		if _, err := output(dir, "npm", "ci", "--no-audit", "--no-fund"); err != nil {
			return err
		}
		_, err := output(dir, "npm", "run", "build")
		return err
	})
}

func runClientTests(t *testing.T, client, server string) {
	cmd := exec.CommandContext(t.Context(), "node", "--test", "--test-reporter=spec", "--test-force-exit", "client/compat.mjs")
	cmd.Dir = filepath.Join(repoRoot(t), "test", "node")
	cmd.Env = append(os.Environ(), "STATUSWIRE_BIN="+server, "STATUSWIRE_CLIENT="+filepath.Join(client, "dist", "mod.js"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
