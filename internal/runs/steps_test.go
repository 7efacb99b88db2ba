//go:build integration

package runs_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestFailedParentWaitsForItsStepHoweverLong(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for name, between := range map[string]func(){"archived": func() { s.Elapse(3 * time.Minute) }, "restarted": s.restart} {
		s.do("", nil, `{"op":"start","run":%q,"attempt":1}`, name)
		s.do("", nil, `{"op":"start","run":"%s.step","parent":%[1]q,"timeout":"1h"}`, name)
		s.do("", nil, `{"op":"end","run":%q,"state":"failed","error":"lost"}`, name)
		between()
		s.do("alice", nil, `{"op":"cancel","run":%q}`, name)
		between()
		if got := s.get(name); got.State != status.RunFailed || !got.CancelRequested {
			t.Errorf("while its step works, the run is %+v", got)
		}
		s.do("", nil, `{"op":"end","run":"%s.step","state":"cancelled"}`, name)
		s.awaitRun(name, status.RunCancelled, false)
	}
	s.awaitArchived(0)
}

func TestGetAppliesWhatFollowsFromParentAndSteps(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"job","queued":true}`)
	s.do("", nil, `{"op":"start","run":"step","parent":"job"}`)
	s.SuspendMaintenance("c", "job")
	s.SuspendMaintenance("c", "step")
	s.do("alice", nil, `{"op":"cancel","run":"job"}`)
	if got := s.do("", nil, `{"op":"get","run":"step","parts":false}`); !got.CancelRequested {
		t.Errorf("after its parent's cancel, the step is %+v", got)
	}
	s.do("", nil, `{"op":"end","run":"step","state":"cancelled"}`)
	if got := s.get("job"); got.State != status.RunCancelled {
		t.Errorf("after the end of its last step, the job is %+v", got)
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
