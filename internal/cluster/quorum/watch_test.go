package quorum_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
)

func TestNilWatcherReportsNoLoss(t *testing.T) {
	var w *quorum.Watcher
	if w.Err() != nil || w.LostFor() != 0 {
		t.Errorf("got error %v, lost for %v", w.Err(), w.LostFor())
	}
}
