//go:build compat

package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// The client of 0.3 has runs but no attempts.
func TestReleasedClientFollowsRestart(t *testing.T) {
	t.Parallel()
	runWithReleasedClient(t, releasesSince("db59649")[0], "client/compat-restart.mjs")
}

func TestReleasedClientsShowJobsAsOrdinaryRuns(t *testing.T) {
	t.Parallel()
	forEachReleaseInScope(t, "db59649", func(t *testing.T, r *release) { runWithReleasedClient(t, r, "client/compat-jobs.mjs") })
}

func runWithReleasedClient(t *testing.T, r *release, file string) {
	client := r.client(t)
	cmd := exec.CommandContext(t.Context(), "node", "--test", "--test-reporter=spec", "--test-force-exit", file)
	cmd.Dir = filepath.Join(repoRoot(t), "test", "node")
	cmd.Env = append(os.Environ(), "STATUSWIRE_BIN="+currentBinary(t), "STATUSWIRE_CLIENT="+filepath.Join(client, "dist", "mod.js"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
