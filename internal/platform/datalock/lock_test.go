package datalock_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/datalock"
)

func TestLockIsExclusiveUntilUnlocked(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	unlock, err := datalock.Lock(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := datalock.Lock(dir); err == nil || !strings.Contains(err.Error(), "another server is using the data directory "+dir) {
		t.Errorf("a second one: %v", err)
	}
	unlock()
	unlock, err = datalock.Lock(dir)
	if err != nil {
		t.Fatal(err)
	}
	unlock()
}
