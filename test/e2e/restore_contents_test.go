//go:build e2e

package e2e

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func filesContaining(t *testing.T, dir, text string) (paths []string) {
	t.Helper()
	testkit.Must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && entry.Type().IsRegular() {
			content, err = os.ReadFile(path)
		}
		if bytes.Contains(content, []byte(text)) {
			paths = append(paths, path)
		}
		if errors.Is(err, fs.ErrNotExist) { // the server is running
			return nil
		}
		return err
	}))
	return paths
}

// This is the procedure in docs/reference/data-directory.md.
func TestRestoreIntoEmptyDirectoryErasesDeletedText(t *testing.T) {
	t.Parallel()
	const deleted, kept = "confidential", "still needed"
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.run(t, "conversation", "create", "c2", "--owner", "alice")
	publishTexts(t, s, "status.c2.engine", kept)
	publishTexts(t, s, "status.c1.engine", deleted)
	s.appendToRun(t, s.run(t, "token", "--user", "alice"), deleted, deleted)
	s.wantRunReply(t, "", "POST runs/r/end", `{"state":"completed"}`, `"state":"completed"`)
	s.run(t, "conversation", "delete", "c1")
	backup := filepath.Join(t.TempDir(), "clean.backup")
	s.run(t, "backup", backup)
	testkit.Must(t, s.Stop())
	if len(filesContaining(t, s.DataDir, deleted)) == 0 {
		t.Error("the manual says that deleted text stays in the newest block")
	}

	testkit.Must(t, os.Rename(filepath.Join(s.DataDir, "streams"), filepath.Join(t.TempDir(), "old")))
	s = startStatuswireIn(t, s.DataDir)
	s.run(t, "restore", backup, "--keep-runs-open")
	if left := filesContaining(t, s.DataDir, deleted); len(left) > 0 {
		t.Errorf("the deleted text is still in %q", left)
	}
	if len(filesContaining(t, s.DataDir, kept)) == 0 {
		t.Error("the other conversation's text is gone")
	}
}

func TestRetryAfterRestoreIsDuplicate(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	js, err := jetstream.New(connectAs(t, s, "service"), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	publish := func(id string) (ack *jetstream.PubAck) {
		testkit.Eventually(t, "the status is acknowledged", func() bool {
			ack, err = js.Publish(t.Context(), "status.c1.engine", []byte(`{"text":"once"}`), jetstream.WithMsgID(id))
			return err == nil
		})
		return ack
	}
	first, backup := publish("before"), filepath.Join(t.TempDir(), "backup")
	s.run(t, "backup", backup)
	publish("after")
	s.run(t, "restore", backup, "--replace")
	if again := publish("before"); !again.Duplicate || again.Sequence != first.Sequence {
		t.Errorf("got %+v, want a duplicate of %+v", again, first)
	}
	if publish("after").Duplicate {
		t.Error("a status that the restore removed counts as a duplicate")
	}
}
