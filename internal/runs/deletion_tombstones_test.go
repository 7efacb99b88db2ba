package runs_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const (
	startJob  = `{"op":"start","run":%q,"job":true,"attempt":"next","worker":"w"}`
	startStep = `{"op":"start","run":%q,"parent":"job","job":true,"attempt":"next","worker":"w"}`
)

// deletions are the two ways to delete the run "job".
var deletions = map[string]func(*server){
	"run":          func(s *server) { s.delete("job", nil) },
	"conversation": func(s *server) { testkit.Must(s.t, s.Delete(s.t.Context(), s.c)) },
}

func TestDeletionStopsJobInEveryState(t *testing.T) {
	start := fmt.Sprintf(startJob, "job")
	states := map[string][]string{
		"queued":    {`{"op":"start","run":"job","queued":true}`},
		"running":   {start, fmt.Sprintf(startStep, "step")},
		"waiting":   {start, `{"op":"ask","run":"job","question":"q","text":"Go?"}`, `{"op":"release","run":"job"}`},
		"failed":    {start, fmt.Sprintf(startStep, "step"), `{"op":"end","run":"job","state":"failed"}`},
		"cancelled": {start, fmt.Sprintf(startStep, "step"), `{"op":"end","run":"job","state":"cancelled"}`},
		"completed": {start, `{"op":"end","run":"job","state":"completed"}`},
	}
	for how, remove := range deletions {
		for name, requests := range states {
			t.Run(how+"/"+name, func(t *testing.T) {
				s := newServer(t, streams.Retention{}, runs.Options{})
				for _, request := range requests {
					s.do("", nil, "%s", request)
				}
				remove(s)
				for _, between := range []func(){func() {}, s.restart} {
					between()
					s.do("", status.ErrRunDeleted, startJob, "job")
					s.do("", status.ErrRunDeleted, `{"op":"start","run":"job","attempt":2}`)
					s.do("", status.ErrRunDeleted, startStep, "another step")
					s.do("", status.ErrRunDeleted, `{"op":"heartbeat","run":"job"}`)
					s.do("", status.ErrRunDeleted, `{"op":"update","run":"job","cancelable":false}`)
					s.do("", status.ErrRunDeleted, `{"op":"get","run":"job","wait":"60s"}`)
					s.append(status.ErrRunDeleted, "job", "log", "1", "late")
					s.do("", status.ErrRunNotFound, `{"op":"get","run":"job"}`)
					s.do("", status.ErrRunNotFound, `{"op":"heartbeat","run":"unknown"}`)
				}
				s.do("", nil, startJob, "new")
				s.do("", nil, `{"op":"start","run":"job","queued":true}`)
				s.do("", nil, startJob, "job")
				s.do("", nil, startStep, "step")
				s.append(nil, "step", "log", "1", "new")
			})
		}
	}
}

func TestDeletionEndsWorkersLongPoll(t *testing.T) {
	for how, remove := range deletions {
		t.Run(how, func(t *testing.T) {
			s := newServer(t, streams.Retention{}, runs.Options{})
			s.do("", nil, startJob, "job")
			polled := make(chan *status.Error)
			go func() {
				_, refusal := s.try("", `{"op":"get","run":"job","wait":"60s","parts":false}`)
				polled <- refusal
			}()
			s.append(nil, "job", "log", "1", "secret")
			remove(s)
			s.check("the long poll", <-polled, status.ErrRunDeleted)
		})
	}
}

func TestOldWorkerDoesNotTakeNewRunWithItsID(t *testing.T) {
	for how, remove := range deletions {
		t.Run(how, func(t *testing.T) {
			s := newServer(t, streams.Retention{}, runs.Options{})
			old := runs.Sender{Role: runs.RoleService, Began: time.Now()}
			s.do("", nil, startJob, "job")
			remove(s)
			queue := `{"op":"start","run":"job","queued":true}`
			_, refusal := s.Do(t.Context(), s.c, old, []byte(queue))
			s.check("a late retry of the old request", refusal, status.ErrRunDeleted)
			s.do("", nil, "%s", queue)
			for _, request := range []string{fmt.Sprintf(startJob, "job"), fmt.Sprintf(startStep, "step"), `{"op":"heartbeat","run":"job"}`} {
				_, refusal := s.Do(t.Context(), s.c, old, []byte(request))
				s.check(request, refusal, status.ErrRunDeleted)
			}
			if !s.get("job").Queued {
				t.Error("the new run was taken")
			}
		})
	}
}

func TestTombstonesOutlastQueueAndThenExpire(t *testing.T) {
	const day = 24 * time.Hour
	s := newServer(t, streams.Retention{}, runs.Options{MaxAge: time.Hour})
	s.do("", nil, `{"op":"start","run":"job","queued":true,"queue_timeout":"10d"}`)
	testkit.Must(t, s.Delete(t.Context(), s.c))
	s.restart()
	s.SweepAt(time.Now().Add(10 * day))
	s.do("", status.ErrRunDeleted, startJob, "job")
	testkit.Eventually(t, "RUNS is empty", func() bool {
		s.SweepAt(time.Now().Add(11 * day))
		return s.countRunsMessages() == 0
	})
	s.do("", nil, startJob, "job")
}

func TestDeletionReadsOnlyTheRunsStatuses(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	const others = 1000
	publishOthers := func() {
		for range others - 1 {
			s.check("a status", s.submit("info", `{"text":"other"}`, ""), nil)
		}
		s.check("a status", s.publish("info", `{"text":"other"}`), nil)
	}
	publishOthers()
	s.do("", nil, `{"op":"start","run":"job"}`)
	publishOthers()
	s.check("a status", s.publish("tool", `{"run":"job","text":"secret"}`), nil)
	publishOthers()
	s.do("", nil, `{"op":"end","run":"job","state":"completed"}`)
	publishOthers()
	s.restart()
	before := s.deps.Reads.Stats().InMsgs
	s.delete("job", nil)
	if read := s.deps.Reads.Stats().InMsgs - before; read > 50 {
		t.Errorf("the deletion has read %d messages", read)
	}
	if got := s.countStatuses(); got != 4*others+1 {
		t.Errorf("%d statuses remain", got)
	}
}

func TestDeletionFindsStatusesThatRecordDoesNotKnow(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	publishAmongOthers := func(run string) {
		s.check("a status", s.publish("tool", `{"run":"`+run+`","text":"secret"}`), nil)
		for range 20 {
			s.check("a status", s.publish("info", `{"text":"other"}`), nil)
		}
	}
	publishAmongOthers("before a crash")
	s.do("", nil, `{"op":"start","run":"unsaved"}`)
	for range 40 { // more than a record has spans
		publishAmongOthers("unsaved")
	}
	s.restart()
	publishAmongOthers("before its start")
	ids := []string{"before a crash", "unsaved", "before its start"}
	for _, id := range ids {
		s.do("", nil, `{"op":"start","run":%q}`, id)
		s.delete(id, nil)
	}
	if got, want := s.countStatuses(), 42*20+len(ids); got != want {
		t.Errorf("%d statuses remain, want %d", got, want)
	}
}
