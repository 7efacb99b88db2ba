package runs_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

//test:norace
func TestStepsHaveTheirOwnLimit(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{Open: 1})
	s.do("", nil, `{"op":"start","run":"job","queued":true}`)
	for i := range state.MaxSteps {
		s.do("", nil, `{"op":"start","run":%d,"parent":"job","queued":true}`, i)
	}
	s.do("", status.ErrRunLimit, `{"op":"start","run":"more","parent":"job"}`)
	s.do("", status.ErrRunLimit, `{"op":"start","run":"other"}`)
	s.do("alice", nil, `{"op":"cancel","run":"job"}`)
	s.restart() // while the cancel is on its way to the steps
	testkit.Eventually(t, "the job is cancelled", func() bool { return s.get("job").State == status.RunCancelled })
	if got := *s.get("job").Children; got != (status.StepCounts{Cancelled: state.MaxSteps}) {
		t.Errorf("the steps are %+v", got)
	}
	_, refusal := s.DeleteRun(t.Context(), s.c, "job")
	if s.check("delete", refusal, nil); s.countRunsMessages() != 0 {
		t.Errorf("%d messages are left in RUNS", s.countRunsMessages())
	}
}

func TestParentIsNotCancelledWhileStepStarts(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{Open: 200})
	for i := range 100 {
		job := fmt.Sprint("job", i)
		s.do("", nil, `{"op":"start","run":%q,"queued":true}`, job)
		if i%2 == 0 { // the start is a retry
			s.do("", nil, `{"op":"start","run":%d,"parent":%q,"attempt":1}`, i, job)
			s.do("", nil, `{"op":"end","run":%d,"state":"failed"}`, i)
		}
		var cancel sync.WaitGroup
		cancel.Go(func() { s.do("alice", nil, `{"op":"cancel","run":%q}`, job) })
		step := s.do("", nil, `{"op":"start","run":%d,"parent":%q,"attempt":2}`, i, job)
		cancel.Wait()
		if !step.State.Ended() {
			if parent := s.get(job); parent.State.Ended() {
				t.Fatalf("the parent is %s, but its step was told to work: %+v", parent.State, step)
			}
			s.do("", status.ErrRunCancelRequested, `{"op":"update","run":%d,"attempt":2,"cancelable":false}`, i)
			s.do("", nil, `{"op":"end","run":%d,"attempt":2,"state":"cancelled"}`, i)
		}
		testkit.Eventually(t, job+" is cancelled", func() bool { return s.get(job).State == status.RunCancelled })
	}
}
