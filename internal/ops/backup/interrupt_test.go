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

func silent(string, int64) {}

// interrupted reads a file, and somebody presses Ctrl-C.
type interrupted struct {
	io.Reader
	press context.CancelFunc
}

func (i interrupted) Read(p []byte) (int, error) {
	i.press()
	return i.Reader.Read(p)
}

// Who gives up is told what the server does, which "context canceled" does not say.
func TestWhoInterruptsARestoreIsToldWhatBecomesOfIt(t *testing.T) {
	t.Parallel()
	set := makeKeys(t)
	from := install(t, set)
	from.publish(t, 100)
	file := from.take(t)

	to := install(t, set)
	ctx, press := context.WithCancel(t.Context())
	err := to.client.Restore(ctx, interrupted{bytes.NewReader(file), press}, int64(len(file)), backup.RestoreOptions{}, silent)
	if !errors.Is(err, backup.ErrNotBegun) {
		t.Errorf("while the file was sent: %v", err)
	}
	if all := to.messages(t, engine.StreamStatus); len(all) != 0 {
		t.Errorf("%d statuses were put back", len(all))
	}

	ctx, press = context.WithCancel(t.Context())
	go func() { // ends with the restore
		<-to.replacing
		press()
	}()
	if err := to.client.Restore(ctx, bytes.NewReader(file), int64(len(file)), backup.RestoreOptions{}, silent); err != nil && !errors.Is(err, backup.ErrGoesOn) {
		t.Errorf("while it was put back: %v", err)
	}
	if !testkit.Poll(func() bool { return len(to.audit.all()) != 0 }) {
		t.Fatal("the server did not go on")
	}
	if all := to.messages(t, engine.StreamStatus); len(all) != 100 {
		t.Errorf("%d of 100 statuses were put back", len(all))
	}
}

func TestWhoInterruptsABackupHasNone(t *testing.T) {
	t.Parallel()
	ctx, press := context.WithCancel(t.Context())
	path := filepath.Join(t.TempDir(), "backup")
	_, err := backup.Save(ctx, path, func(io.Writer) error {
		press()
		return ctx.Err()
	})
	if !errors.Is(err, backup.ErrNotWritten) {
		t.Error(err)
	}
	if left, err := os.ReadDir(filepath.Dir(path)); err != nil || len(left) != 0 {
		t.Errorf("%v is left, %v", left, err)
	}
}
