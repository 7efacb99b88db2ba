//go:build integration

package runs_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/status"
)

func TestFullDiskRefusesChangesAndKeepsRunsReadable(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.append(nil, "r", "a", "1", "Do ")

	s.diskFull.Store(true)
	s.do("", status.ErrUnavailable, `{"op":"start","run":"other"}`)
	s.do("alice", status.ErrUnavailable, `{"op":"cancel","run":"r"}`)
	s.endAsCompleted("r", status.ErrUnavailable)
	if err := s.Delete(t.Context(), s.c); err == nil {
		t.Error("the runs were purged")
	}
	s.do("", nil, `{"op":"heartbeat","run":"r"}`)
	s.wantText("r", "a", "Do ")

	s.diskFull.Store(false)
	s.endAsCompleted("r", nil)
}

// The owner cannot store the loss, and the runs are reloaded when the disk has space again.
func TestDeltaThatFullDiskRejectedLeavesNoHole(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for _, run := range []string{"retried", "forgotten", "unanswered"} {
		s.do("", nil, `{"op":"start","run":%q}`, run)
		s.append(nil, run, "a", "1", "Do ")
	}

	s.diskFull.Store(true)
	s.lose(delta("retried", "a", "2", "NOT "), status.ErrUnavailable)
	s.lose(delta("forgotten", "a", "2", "NOT "), status.ErrUnavailable)
	s.Lost(s.message("engine", delta("unanswered", "a", "2", "NOT "), ""), status.ErrUnavailable)
	s.Reload()
	s.diskFull.Store(false)

	s.wantText("retried", "a", "Do ")
	s.append(nil, "retried", "a", "2", "NOT ")
	s.endAsCompleted("retried", nil)
	s.endAsCompleted("forgotten", status.ErrRunEnded)
	s.wantFailed("forgotten", "Do ", "not published again")
	s.endAsCompleted("unanswered", status.ErrRunEnded)
	s.wantFailed("unanswered", "Do ", "unavailable")
}
