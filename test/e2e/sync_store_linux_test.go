//go:build e2e

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// postponeSyncs keeps the periodic sync from making a test pass, from the node's next start.
func (n *clusterNode) postponeSyncs(t *testing.T) {
	t.Helper()
	path := n.flags[slices.Index(n.flags, "--nats")+1]
	text, err := os.ReadFile(path)
	testkit.Must(t, err)
	testkit.Must(t, os.WriteFile(path, regexp.MustCompile(`sync_interval: \w+`).ReplaceAll(text, []byte("sync_interval: 1h")), 0o600))
}

func TestStatusesAreSyncedWithoutRequest(t *testing.T) {
	t.Parallel()
	trace := newBlockTrace(t)
	s := launchWrapped(t, trace.launcher(), t.TempDir(), "--config", settingsFile(t, "sync_before_reply: false\n")).mustBeReady(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	publishTexts(t, s, "status.c1.engine", "one")
	testkit.Eventually(t, "the status and the conversation are synced", func() bool {
		return trace.synced(t, "STATUS", "one") && trace.synced(t, "KV_directory", "")
	})
}

// Otherwise a power cut could bring a run's text back, for a new owner of the conversation's id.
func TestDeletionSyncsRuns(t *testing.T) {
	t.Parallel()
	trace := newBlockTrace(t)
	s := launchWrapped(t, trace.launcher(), t.TempDir(), withoutOtherSyncs(t)...).mustBeReady(t)
	// This run keeps the block from being removed.
	newHTTPPublisher(t, s, "kept").mustRun(t, "PUT", "r", "")
	newHTTPPublisher(t, s, "deleted").mustRun(t, "PUT", "r", "")
	if trace.synced(t, "RUNS", "run.deleted.") {
		t.Fatal("the run was synced before the deletion")
	}
	s.run(t, "conversation", "delete", "deleted")
	if !trace.synced(t, "RUNS", "run.deleted.") {
		t.Error("the block with the deleted run was not synced")
	}
}

// nats-server never syncs what an earlier process wrote.
func TestStartSyncsDataOfKilledServer(t *testing.T) {
	t.Parallel()
	flags := syncIntervalFlags(t, "1h")
	s := startStatuswire(t, flags...)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	publishTexts(t, s, "status.c1.engine", "one")
	s.Kill()

	trace := newBlockTrace(t)
	launchWrapped(t, trace.launcher(), s.DataDir, flags...).mustBeReady(t)
	trace.wantSynced(t, "STATUS/msgs/1.blk", "STATUS/meta.inf", "KV_directory/msgs/1.blk", "running.json.new")
}

func TestKeysBackupsAndRollbackCopiesAreSynced(t *testing.T) {
	t.Parallel()
	server := newBlockTrace(t)
	s := launchWrapped(t, server.launcher(), t.TempDir()).mustBeReady(t)
	server.wantSynced(t, `keys/[^/>]+`)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	publishTexts(t, s, "status.c1.engine", "one")

	backup := filepath.Join(t.TempDir(), "nightly")
	for file, command := range map[string][]string{`\.nightly-\d+`: {"backup", backup}, "keys/ci.nk": {"key", "create", "ci", "--role", "service"}} {
		trace := newBlockTrace(t)
		args := slices.Concat(trace.launcher(s.Bin), command, []string{"--data", s.DataDir})
		if out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", command, err, out)
		}
		trace.wantSynced(t, file)
		if command[0] == "backup" {
			trace.wantSynced(t, filepath.Base(filepath.Dir(backup)))
		}
	}
	s.run(t, "restore", "--replace", backup)
	server.wantSynced(t, `restore/STATUS-\d+`, `restore/STATUS-\d+\.note`, "restore")
}

// wantSynced checks that each pattern matches the end of a synced file's path.
func (b blockTrace) wantSynced(t *testing.T, patterns ...string) {
	t.Helper()
	calls, err := os.ReadFile(string(b))
	testkit.Must(t, err)
	for _, pattern := range patterns {
		if !regexp.MustCompile(`fsync\(\d+<[^>]+/` + pattern + ">").Match(calls) {
			t.Errorf("%s was not synced", pattern)
		}
	}
}
