//go:build e2e

package e2e

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// failingCalls returns a wrapper for launchWrapped that fails system calls on one file with
// EIO. when selects the calls, such as "1" or "2+", which strace counts per thread.
func failingCalls(t *testing.T, path, calls, when string) []string {
	return []string{"strace", "-D", "-f", "-o", filepath.Join(t.TempDir(), "trace"), "-P", path,
		"-e", "trace=" + calls, "-e", "inject=" + calls + ":error=EIO:when=" + when}
}

func streamFiles(t *testing.T, dataDir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	testkit.Must(t, filepath.WalkDir(filepath.Join(dataDir, "streams"), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		all[path] = string(text)
		return err
	}))
	return all
}

func encryptionFlags(t *testing.T, settings string) []string {
	conf := filepath.Join(t.TempDir(), "nats.conf")
	testkit.Must(t, os.WriteFile(conf, []byte("jetstream { "+settings+" }\n"), 0o600))
	return []string{"--nats", conf}
}

// fillStreams writes to the streams, and returns a check that a restarted server has all the
// data.
func fillStreams(t *testing.T, s *statuswire) (check func(*testing.T, *statuswire)) {
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.run(t, "user", "block", "mallory")
	s.run(t, "key", "create", "billing", "--role", "service")
	s.appendToRun(t, aliceToken(t, s), "a", "a")
	publishTexts(t, s, "status.c1.engine", "one", "two")
	return func(t *testing.T, s *statuswire) {
		t.Helper()
		if history := s.history(t); !slices.Contains(history, "one") || !slices.Contains(history, "two") {
			t.Errorf("the history is %q", history)
		}
		for command, want := range map[string]string{"user": "mallory", "key": "billing", "conversation": "c1"} {
			if list := s.run(t, command, "list"); !strings.Contains(list, want) {
				t.Errorf("%s list lacks %s: %s", command, want, list)
			}
		}
		s.wantRunReply(t, "", "GET runs/r", "", `"parts":{"a":"a"}`)
	}
}

func TestReadErrorAtStartupChangesNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ flags, files []string }{
		"plain":     {nil, []string{"STATUS/msgs/1.blk", "KV_revocations/msgs/1.blk", "RUNS/msgs/index.db", "KV_keys/meta.inf", "AUDIT/meta.sum"}},
		"encrypted": {encryptionFlags(t, `key: "k1"`), []string{"STATUS/msgs/1.key", "KV_directory/msgs/1.blk", "KV_revocations/meta.key"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := startStatuswire(t, c.flags...)
			check := fillStreams(t, s)
			testkit.Must(t, s.Stop()) // writes the indexes
			s = startStatuswireIn(t, s.DataDir, c.flags...)
			publishTexts(t, s, "status.c1.engine", "three")
			s.Kill()
			before := streamFiles(t, s.DataDir)
			for _, file := range c.files {
				paths, _ := filepath.Glob(filepath.Join(s.DataDir, "streams/jetstream/*/streams", file))
				if len(paths) != 1 {
					t.Fatalf("%s matches %q", file, paths)
				}
				for _, calls := range []string{"read,pread64", "openat"} {
					failing := launchWrapped(t, failingCalls(t, paths[0], calls, "1"), s.DataDir, c.flags...)
					err := failing.waitReady()
					failing.Kill()
					if failing.cmd.ProcessState.ExitCode() != 1 || !strings.Contains(failing.Log(), file+": input/output error") {
						t.Fatalf("%s of %s failed, but the start was not refused: %v", calls, file, err)
					}
					if !maps.Equal(before, streamFiles(t, s.DataDir)) {
						t.Fatalf("%s of %s failed, and files have changed", calls, file)
					}
				}
			}
			check(t, startStatuswireIn(t, s.DataDir, c.flags...))
		})
	}
}
