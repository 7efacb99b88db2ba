//go:build compat

package compat

import (
	"crypto/sha256"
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

// Pages and servers are deployed separately, so either may be the older one.
func TestClientServerVersionSkew(t *testing.T) {
	t.Parallel()
	forEachReleaseInScope(t, releases[0].Name, func(t *testing.T, r *release) {
		t.Run("released client", func(t *testing.T) {
			t.Parallel()
			runClientTests(t, r, r.client(t), currentBinary(t))
		})
		t.Run("released server", func(t *testing.T) {
			t.Parallel()
			runClientTests(t, r, currentClient(t), r.Binary(t))
		})
	})
}

func TestReleasedNPMExportsStillExist(t *testing.T) {
	t.Parallel()
	current, err := output(".", "node", "exports.mjs", currentClient(t))
	testkit.Must(t, err)
	forEachRelease(t, func(t *testing.T, r *release) {
		released := r.clientExports(t)
		for _, known := range []string{"value connect", "declaration of connect", "type Status", "member Status.text"} {
			if !slices.Contains(released, `import ".": `+known) {
				t.Fatalf("did not find the %s in %q", known, released)
			}
		}
		for _, name := range missingFrom(strings.Split(current, "\n"), released) {
			t.Errorf("%s is gone: keep it and mark it deprecated", name)
		}
	})
}

// clientExports returns the lines that exports.mjs prints for the release.
func (r *release) clientExports(t *testing.T) []string {
	t.Helper()
	client, script := r.client(t), sha256.Sum256([]byte(readFile(t, "exports.mjs")))
	return strings.Split(readFile(t, r.cached(t, fmt.Sprintf("exports-%x", script[:8]), func(path string) error {
		list, err := output(".", "node", "exports.mjs", client)
		if err != nil {
			return err
		}
		return os.WriteFile(path, []byte(list), 0o644)
	})), "\n")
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
