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

func (s *server) release(run, settings string) {
	s.do("", nil, `{"op":"start","run":%q,"attempt":1,"worker":"w","timeout":"1m"%s}`, run, settings)
	s.do("", nil, `{"op":"release","run":%q,"attempt":1,"worker":"w","keep_timeout":true}`, run)
}

func (s *server) awaitRun(run string, state status.RunState, queued bool) {
	s.t.Helper()
	testkit.Eventually(s.t, run+" is "+string(state), func() bool {
		got := s.get(run)
		return got.State == state && got.Queued == queued
	})
}

func TestWorkerThatWritesHoldsReleasedRun(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for run, payload := range map[string]string{"text": delta("text", "log", "1", "more"), "status": `{"run":"status","text":"3 of 5"}`} {
		s.release(run, "")
		s.check(run, s.publish("engine", payload), nil)
		if got := s.do("alice", nil, `{"op":"cancel","run":%q}`, run); got.State != status.RunRunning || got.Queued {
			t.Errorf("%s: the cancel did not wait for the worker: %+v", run, got)
		}
		s.do("", nil, `{"op":"end","run":%q,"state":"completed"}`, run)
	}
}

func TestHeartbeatsKeepReleasedRunFromTimingOut(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.release("r", `,"queue_timeout":"1h"`)
	s.do("", nil, `{"op":"heartbeat","run":"r"}`)
	s.restart()
	s.release("idle", `,"queue_timeout":"1h"`)
	s.ShortenQueueTimeout(s.c, "r")
	s.ShortenQueueTimeout(s.c, "idle")
	s.awaitRun("idle", status.RunTimedOut, false)
	s.awaitRun("r", status.RunRunning, false)
}

func TestLateWriteDoesNotKeepRunOutOfItsQueue(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.release("job", `,"queue_timeout":"1h"`)
	s.release("cancelled", "")
	s.release("waiting", "")
	s.do("", nil, `{"op":"ask","run":"waiting","question":"q","text":"Go?"}`)
	for _, run := range []string{"job", "cancelled", "waiting"} {
		if s.do("", nil, `{"op":"heartbeat","run":%q}`, run).Queued {
			t.Fatalf("%s is still queued", run)
		}
	}
	s.do("alice", nil, `{"op":"cancel","run":"cancelled"}`)
	s.Elapse(2 * time.Minute)
	s.awaitRun("job", status.RunRunning, true)
	s.awaitRun("waiting", status.RunWaiting, true)
	s.awaitRun("cancelled", status.RunCancelled, false)
}

func TestReportsAboutRunLeaveItQueued(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"new","queued":true}`)
	s.release("waiting", "")
	s.do("", nil, `{"op":"ask","run":"waiting","question":"q","text":"Go?"}`)
	s.release("parent", "")
	s.do("", nil, `{"op":"start","run":"step","parent":"parent"}`)
	s.append(nil, "parent", "log", "1", "from the step")
	for _, run := range []string{"new", "waiting", "parent"} {
		s.check(run, s.publish("info", `{"run":"`+run+`","text":"A reminder was sent"}`), nil)
		if got := s.do("alice", nil, `{"op":"cancel","run":%q}`, run); !got.Queued && got.State != status.RunCancelled {
			t.Errorf("%s waits for a worker to stop: %+v", run, got)
		}
	}
}

func TestApplicationsStatusLeavesItsRunInTheQueue(t *testing.T) {
	const (
		queue     = `"op":"start","queued":true`
		take      = `"op":"start","attempt":"next","worker":"w"`
		takeAgain = `"op":"start","attempt":"next","worker":"w2"`
		release   = `"op":"release","keep_timeout":true`
		plain     = `"text":"Number 3 in the queue"`
	)
	cases := map[string]struct {
		requests    []string
		status      string
		afterCancel status.RunState
	}{
		"queued":             {[]string{queue, take, release}, plain, status.RunCancelled},
		"queued-late":        {[]string{take, queue, release}, plain, status.RunCancelled},
		"second-attempt":     {[]string{queue, take, release, takeAgain, release}, plain, status.RunCancelled},
		"delta":              {[]string{queue, take, release}, `"append":"log","text":"more"`, status.RunRunning},
		"never-queued":       {[]string{take, `"op":"release"`}, plain, status.RunRunning},
		"only-queue-timeout": {[]string{take + `,"queue_timeout":"1h"`, release}, plain, status.RunRunning},
	}
	s := newServer(t, streams.Retention{}, runs.Options{})
	for run, c := range cases {
		attempt := status.Attempt(1)
		for _, fields := range c.requests {
			if fields == release {
				fields += fmt.Sprintf(`,"attempt":%d`, attempt)
			}
			attempt = s.do("", nil, `{"run":%q,%s}`, run, fields).Attempt
		}
	}
	s.restart()
	for run, c := range cases {
		payload := fmt.Sprintf(`{"run":%q,"attempt":%d,%s}`, run, s.get(run).Attempt, c.status)
		s.check(run, s.publish("info", payload), nil)
		if got := s.do("alice", nil, `{"op":"cancel","run":%q}`, run); got.State != c.afterCancel {
			t.Errorf("%s is %s after a cancel, want %s", run, got.State, c.afterCancel)
		}
	}
}

func TestLateEndOfArchivedRunKeepsItsError(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r","attempt":1}`)
	s.append(nil, "r", "log", "1", "half")
	s.do("", nil, `{"op":"release","run":"r","keep_timeout":true}`)
	s.do("alice", nil, `{"op":"cancel","run":"r"}`)
	s.Elapse(time.Hour)
	s.do("", nil, `{"op":"end","run":"r","state":"failed","error":"rollback failed"}`)
	s.restart()
	if got := s.get("r"); got.State != status.RunCancelled || string(got.Error) != `"rollback failed"` || got.Parts["log"] != "half" {
		t.Errorf("got %+v", got)
	}
}
