//go:build e2e

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// blockTrace is the file in which strace lists a server's completed writes and syncs.
type blockTrace string

func newBlockTrace(t *testing.T) blockTrace { return blockTrace(filepath.Join(t.TempDir(), "trace")) }

// launcher returns a wrapper for launchWrapped.
func (b blockTrace) launcher(more ...string) []string {
	return append([]string{"strace", "-D", "-f", "--seccomp-bpf", "-y", "-z", "-s", "2000", "-o", string(b), "-e", "trace=pwrite64,fsync"}, more...)
}

var blockCall = regexp.MustCompile(`(pwrite64|fsync)\(\d+<([^>]+\.blk)>(.*)`)

// synced reports whether the last write with the text to a block below the directory was synced.
func (b blockTrace) synced(t *testing.T, dir, text string) (synced bool) {
	t.Helper()
	trace, err := os.ReadFile(string(b))
	testkit.Must(t, err)
	written := ""
	for _, call := range blockCall.FindAllStringSubmatch(string(trace), -1) {
		name, path := call[1], call[2]
		if name == "fsync" {
			synced = synced || path == written
		} else if strings.Contains(path, "/"+dir+"/") && strings.Contains(call[3], text) {
			written, synced = path, false
		}
	}
	return synced
}

// withoutOtherSyncs returns flags that keep the periodic sync, and those before replies, from making a test pass.
func withoutOtherSyncs(t *testing.T) []string {
	return append(syncIntervalFlags(t, "1h"), "--config", settingsFile(t, "sync_before_reply: false\n"))
}

func (s *statuswire) wantSyncError(t *testing.T, command string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), s.Bin, append(strings.Fields(command), "--data", s.DataDir)...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "try again") {
		t.Errorf("%s: %v: %s", command, err, out)
	}
}

func TestAccessRemovalsAreSyncedBeforeReply(t *testing.T) {
	t.Parallel()
	trace := newBlockTrace(t)
	s := launchWrapped(t, trace.launcher(), t.TempDir(), withoutOtherSyncs(t)...).mustBeReady(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice", "--member", "bob", "--category", "extra")
	publishTexts(t, s, "status.c1.engine", "one")
	backup := filepath.Join(t.TempDir(), "backup")
	s.run(t, "backup", backup)
	s.run(t, "key", "create", "billing", "--role", "service", "--bearer")
	s.run(t, "conversation", "import", settingsFile(t, `{"id":"c2","owner":"alice"}`))
	for _, c := range []struct{ command, streams string }{
		{"user block mallory", "KV_revocations"},
		{"token revoke --jti t1", "KV_revocations"},
		{"token revoke --user bob", "KV_revocations"},
		{"key rotate billing", "KV_keys"},
		{"key revoke billing", "KV_keys"},
		{"conversation remove c1 --member bob", "KV_directory"},
		{"conversation category retire c1 --category extra", "KV_directory"},
		{"conversation import " + settingsFile(t, `{"id":"c1","owner":"carol"}`), "KV_directory"},
		{"conversation delete c1", "KV_directory STATUS"},
		{"restore --replace --bring-back conversation:c1 " + backup, "KV_directory STATUS"},
	} {
		s.run(t, strings.Fields(c.command)...)
		for stream := range strings.FieldsSeq(c.streams) {
			if !trace.synced(t, stream, "") {
				t.Errorf("%s: %s was not synced", c.command, stream)
			}
		}
	}
	publishTexts(t, s, "status.c1.engine", "two")
	testkit.Must(t, s.Stop())
	if !trace.synced(t, "STATUS", "two") {
		t.Error("a clean stop did not sync the last status")
	}
}

func TestSyncFailureAlsoFailsRetry(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	failing := []string{"-e", "inject=fsync:error=EIO"}
	for _, bucket := range []string{"KV_revocations", "KV_directory"} {
		failing = append(failing, "-P", filepath.Join(dir, "streams/jetstream/STATE/streams", bucket, "msgs/1.blk"))
	}
	s := launchWrapped(t, newBlockTrace(t).launcher(failing...), dir, withoutOtherSyncs(t)...).mustBeReady(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice", "--member", "bob")
	for _, command := range []string{
		"user block mallory",
		"conversation remove c1 --member bob",
		"conversation import " + settingsFile(t, `{"id":"c1","owner":"carol"}`),
		"conversation delete c1",
	} {
		s.wantSyncError(t, command)
		s.wantSyncError(t, command)
	}
}
