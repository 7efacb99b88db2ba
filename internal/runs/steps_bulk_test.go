//go:build bulk

package runs_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestStepsHaveTheirOwnLimit(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{Open: 1, Queued: 1})
	s.do("", nil, `{"op":"start","run":"job","queued":true}`)
	for i := range state.MaxSteps {
		s.do("", nil, `{"op":"start","run":%d,"parent":"job","queued":true}`, i)
	}
	s.do("", status.ErrRunLimit, `{"op":"start","run":"more","parent":"job"}`)
	s.do("", status.ErrRunLimit, `{"op":"start","run":"other","queued":true}`)
	s.do("alice", nil, `{"op":"cancel","run":"job"}`)
	s.restart() // while the cancel is on its way to the steps
	testkit.Eventually(t, "the job is cancelled", func() bool { return s.get("job").State == status.RunCancelled })
	if got := *s.get("job").Children; got != (status.StepCounts{Cancelled: state.MaxSteps}) {
		t.Errorf("the steps are %+v", got)
	}
	// One request deletes as many of the 3,000 statuses as its time allows, and the next continues.
	for left := s.countStatuses(); ; {
		_, refusal := s.DeleteRun(t.Context(), s.c, "job")
		if refusal == nil {
			break
		}
		before := left
		left = s.countStatuses()
		s.check("delete", refusal, status.ErrUnavailable)
		if left >= before {
			t.Fatalf("a request has deleted none of %d statuses", left)
		}
	}
	if n := s.count("run.c.>"); n != state.MaxSteps+1 {
		t.Errorf("%d messages are left in RUNS, want one tombstone for each run", n)
	}
}
