package runs_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// holdEvents makes each matching event wait for its webhook until release is called, and counts them.
func (s *server) holdEvents(matches func(runs.Event) bool) (held *atomic.Int64, release func()) {
	held, released := new(atomic.Int64), make(chan struct{})
	release = sync.OnceFunc(func() { close(released) })
	s.t.Cleanup(release)
	s.deps.OnEvent = func(_ context.Context, e runs.Event) error {
		if matches(e) {
			held.Add(1)
			<-released
		}
		return nil
	}
	s.restart()
	return held, release
}

func (s *server) awaitState(run string, want status.RunState) {
	s.t.Helper()
	testkit.Eventually(s.t, run+" is "+string(want), func() bool {
		return s.do("", nil, `{"op":"get","run":%q,"parts":false}`, run).State == want
	})
}

// checkBackgroundWork checks that a timeout and the cancel of a step take effect in the current conversation.
func (s *server) checkBackgroundWork() {
	s.t.Helper()
	s.do("", nil, `{"op":"start","run":"overdue","queued":true,"queue_timeout":"100ms"}`)
	s.do("", nil, `{"op":"start","run":"small","queued":true}`)
	s.do("", nil, `{"op":"start","run":"small.step","parent":"small","queued":true}`)
	s.do("alice", nil, `{"op":"cancel","run":"small"}`)
	s.awaitState("overdue", status.RunTimedOut)
	s.awaitState("small", status.RunCancelled)
}

func TestManyTimeoutsLeaveCapacityForOtherConversations(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	held, release := s.holdEvents(func(e runs.Event) bool { return e.Conversation == "bulk" && e.Kind == state.EventEnded })
	s.c = "bulk"
	for i := range 3 * runs.MaintenanceSlots {
		s.do("", nil, `{"op":"start","run":%d,"queued":true,"queue_timeout":"100ms"}`, i)
	}
	testkit.Eventually(t, "the timeouts have begun", func() bool { return held.Load() >= runs.MaintenanceSlots })
	s.c = "c"
	s.checkBackgroundWork()
	if n := held.Load(); n != runs.MaintenanceSlots {
		t.Errorf("%d timeouts of one conversation are being stored at once", n)
	}
	release()
	testkit.Eventually(t, "all runs have ended", func() bool { return s.Stats().Open == 0 })
	testkit.Eventually(t, "only the cancelled job is in memory", func() bool { return s.InMemory() == 2 })
	s.c = "bulk"
	if got := s.do("", nil, `{"op":"start","run":0,"attempt":"next"}`); got.State != status.RunRunning || got.Attempt != 1 {
		t.Errorf("for a late worker, the run is %+v", got)
	}
}

func TestCancelOfManyStepsLeavesCapacityForOtherJobs(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	held, release := s.holdEvents(func(e runs.Event) bool { return e.Run[0] <= '9' && e.Kind == state.EventCancel })
	s.do("", nil, `{"op":"start","run":"large","queued":true}`)
	for i := range 3 * runs.MaintenanceSlots {
		s.do("", nil, `{"op":"start","run":%d,"parent":"large","queued":true}`, i)
	}
	s.do("alice", nil, `{"op":"cancel","run":"large"}`)
	testkit.Eventually(t, "the cancel has reached some steps", func() bool { return held.Load() >= runs.MaintenanceSlots })
	s.checkBackgroundWork()
	if n := held.Load(); n != runs.MaintenanceSlots {
		t.Errorf("%d cancels of one job are being stored at once", n)
	}
	release()
	s.awaitState("large", status.RunCancelled)
}

func TestDeletionDoesNotDelayStartsOfOtherConversations(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	held, release := s.holdEvents(func(e runs.Event) bool { return e.Conversation == "c" && e.Kind == state.EventEnded })
	s.do("", nil, `{"op":"start","run":"r"}`)
	var deletion errgroup.Group
	deletion.Go(func() error { return s.Delete(t.Context(), "c") })
	testkit.Eventually(t, "the deletion has begun", func() bool { return held.Load() == 1 })
	s.c = "other"
	giveUp := time.AfterFunc(testkit.WaitLimit, release)
	s.complete("r", "text")
	if !giveUp.Stop() {
		t.Error("the run has waited for the deletion")
	}
	release()
	testkit.Must(t, deletion.Wait())
}
