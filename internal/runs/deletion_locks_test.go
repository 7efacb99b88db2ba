package runs

import (
	"testing"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestNarrowedDeletionDelaysOnlyItsOwnRuns(t *testing.T) {
	t.Parallel()
	var locks deletionLocks
	users := func() int {
		locks.mu.Lock()
		defer locks.mu.Unlock()
		return locks.inUse["c"].users
	}
	lock, unlock := locks.lockForDeletion("c")
	deleted, sawDeletion := false, make(chan bool)
	go func() {
		release := locks.lockForStart(journal.Key{Conversation: "c", Run: "job"})
		saw := deleted
		release()
		sawDeletion <- saw
	}()
	testkit.Eventually(t, "the start waits", func() bool { return users() == 2 })
	lock.narrowTo(&catalog.Entry{ID: "job"})
	locks.lockForStart(journal.Key{Conversation: "c", Run: "other"})()
	testkit.Eventually(t, "no start holds the lock", lock.startMu.TryLock)
	lock.startMu.Unlock()
	deleted = true
	unlock()
	if !<-sawDeletion || len(locks.inUse) != 0 {
		t.Errorf("the start came before the deletion, or locks are left: %v", locks.inUse)
	}
}
