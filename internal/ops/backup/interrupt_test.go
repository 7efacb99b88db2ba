package backup_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func noProgress(string, int64) {}

// interruptingReader simulates Ctrl-C during a read.
type interruptingReader struct {
	io.Reader
	cancel context.CancelFunc
}

func (i interruptingReader) Read(p []byte) (int, error) {
	i.cancel()
	return i.Reader.Read(p)
}

// The error must say what the server does next, which "context canceled" does not.
func TestInterruptedRestoreReportsWhetherItContinues(t *testing.T) {
	t.Parallel()
	set := makeKeys(t)
	from := install(t, set)
	from.publish(t, 100)
	file := from.takeBackup(t)

	to := install(t, set)
	ctx, cancel := context.WithCancel(t.Context())
	_, err := to.client.Restore(ctx, interruptingReader{bytes.NewReader(file), cancel}, int64(len(file)), backup.RestoreOptions{}, noProgress)
	if !errors.Is(err, backup.ErrRestoreNotStarted) {
		t.Errorf("during the upload: %v", err)
	}
	if all := to.messages(t, engine.StreamStatus); len(all) != 0 {
		t.Errorf("%d statuses were restored, want 0", len(all))
	}

	ctx, cancel = context.WithCancel(t.Context())
	go func() { // exits once the restore starts
		<-to.replacing
		cancel()
	}()
	if _, err := to.client.Restore(ctx, bytes.NewReader(file), int64(len(file)), backup.RestoreOptions{}, noProgress); err != nil && !errors.Is(err, backup.ErrRestoreContinues) {
		t.Errorf("during the restore: %v", err)
	}
	if !testkit.Poll(func() bool { return len(to.audit.all()) != 0 }) {
		t.Fatal("the server did not finish the restore")
	}
	if all := to.messages(t, engine.StreamStatus); len(all) != 100 {
		t.Errorf("%d of 100 statuses were restored", len(all))
	}
}

func TestInterruptedBackupLeavesNoFile(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	path := filepath.Join(t.TempDir(), "backup")
	_, err := backup.Save(ctx, path, func(io.Writer) error {
		cancel()
		return ctx.Err()
	})
	if !errors.Is(err, backup.ErrNotWritten) {
		t.Error(err)
	}
	if left, err := os.ReadDir(filepath.Dir(path)); err != nil || len(left) != 0 {
		t.Errorf("leftover files: %v, %v", left, err)
	}
}
