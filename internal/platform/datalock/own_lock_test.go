//go:build unix

package datalock_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/datalock"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Up to release 0.6, a program that embedded a server with ports had to do this.
func TestProgramsOwnLockServesOneServer(t *testing.T) {
	dir := t.TempDir()
	own, err := os.Create(filepath.Join(dir, "lock"))
	testkit.Must(t, err)
	defer own.Close()
	testkit.Must(t, syscall.Flock(int(own.Fd()), syscall.LOCK_EX))
	unlock, err := datalock.Lock(dir)
	testkit.Must(t, err)
	if _, err := datalock.Lock(dir); err == nil {
		t.Error("a second server has the lock")
	}
	unlock()
	if held, err := datalock.IsLocked(dir); !held {
		t.Errorf("the program has lost its lock: %v", err)
	}
}
