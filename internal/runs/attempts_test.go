package runs_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// appendAs publishes a delta of an attempt to the part "a" of the run "r".
func (s *server) appendAs(attempt int, want *status.Error, id, text string) {
	s.t.Helper()
	s.check("delta "+id, s.publish("engine", fmt.Sprintf(`{"attempt":%d,`, attempt)+delta("r", "a", id, text)[1:]), want)
}

func (s *server) wantText(run, part, want string) {
	s.t.Helper()
	if got := s.get(run).Parts[part]; got != want {
		s.t.Fatalf("part %s of %s has %d bytes, %.100q; want %d, %.100q", part, run, len(got), got, len(want), want)
	}
}

func TestRetryReplacesTextAndReusesIDs(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.PostponeRollovers()
	s.do("", nil, `{"op":"start","run":"r","title":"Capital","cancelable":false}`)
	s.append(nil, "r", "a", "1", "The capital of")
	s.check("progress", s.publish("progress", `{"run":"r","text":"half","attempt":7}`), nil) // the publisher's own field
	before := s.Stats().Bytes
	if got := s.do("", nil, `{"op":"start","run":"r","attempt":"2","timeout":"1h"}`); got.Attempt != 2 || got.Title != "Capital" || got.Cancelable || got.Timeout != "1h0m0s" {
		t.Errorf("restarted as %+v", got)
	}
	if s.count("run.c.r.text") != 0 || s.Stats().Bytes > before+200 {
		t.Errorf("the old text is still stored: %d bytes, %d before", s.Stats().Bytes, before)
	}
	s.append(status.ErrWrongAttempt, "r", "a", "2", " France")
	s.appendAs(3, status.ErrWrongAttempt, "1", "early")
	s.do("", status.ErrWrongAttempt, `{"op":"start","run":"r"}`)
	s.appendAs(2, nil, "1", "It is Paris.")
	s.restart() // the journal has the deltas of both attempts
	if got := s.get("r"); got.Parts["a"] != "It is Paris." || got.Progress != nil || got.State != status.RunRunning {
		t.Errorf("after a crash: %+v", got)
	}
}

func TestOldWorkerDoesNotKeepRunAlive(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r","attempt":2,"timeout":"10s"}`)
	testkit.Eventually(t, "the run times out", func() bool {
		s.do("", status.ErrWrongAttempt, `{"op":"heartbeat","run":"r","attempt":1}`)
		s.appendAs(1, status.ErrWrongAttempt, "1", "x")
		s.Elapse(time.Second)
		return s.get("r").State == status.RunTimedOut
	})
}

func TestConcurrentStartsHaveOneWinner(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	race := func(loser *status.Error, body func(i int) string) {
		t.Helper()
		var wg sync.WaitGroup
		var winners atomic.Int32
		for i := range 8 {
			wg.Go(func() {
				if _, statusErr := s.try("", body(i)); statusErr == nil {
					winners.Add(1)
				} else if !statusErr.Is(loser) {
					t.Errorf("%s: %v", body(i), statusErr)
				}
			})
		}
		wg.Wait()
		if winners.Load() != 1 {
			t.Fatalf("%s: %d winners", body(0), winners.Load())
		}
	}
	asWorker := func(run string, attempt int) func(int) string {
		return func(i int) string {
			return fmt.Sprintf(`{"op":"start","run":%q,"attempt":%d,"worker":%d}`, run, attempt, i)
		}
	}
	race(status.ErrAttemptTaken, asWorker("r", 1))
	race(status.ErrAttemptTaken, asWorker("r", 2))
	s.do("", nil, `{"op":"end","run":"r","attempt":2,"state":"failed"}`)
	s.Elapse(time.Hour) // the run leaves memory
	race(status.ErrAttemptTaken, asWorker("r", 3))

	s.do("", nil, `{"op":"start","run":"enqueued"}`)
	race(status.ErrAttemptTaken, asWorker("enqueued", 1))
	s.restart()
	s.do("", status.ErrAttemptTaken, `{"op":"start","run":"enqueued","attempt":1,"worker":"late"}`)

	for i := range 4 {
		s.do("", nil, `{"op":"start","run":"t%d","exclusive":"chat"}`, i)
		s.do("", nil, `{"op":"end","run":"t%d","state":"failed"}`, i)
	}
	race(status.ErrRunExclusive, func(i int) string { return fmt.Sprintf(`{"op":"start","run":"t%d","attempt":2,"exclusive":"chat"}`, i) })
}

func TestNextAttemptCountsOncePerWorker(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for i, tt := range []struct {
		worker string
		want   status.Attempt
	}{{"a", 1}, {"a", 1}, {"b", 2}, {"b", 2}, {"", 3}, {"", 4}} {
		if got := s.do("", nil, `{"op":"start","run":"r","attempt":"next","worker":%q}`, tt.worker).Attempt; got != tt.want {
			t.Fatalf("start %d is attempt %d, want %d", i, got, tt.want)
		}
	}
	for _, fields := range []string{`"attempt":0`, `"attempt":-1`, `"attempt":1.5`, `"attempt":4294967296`, `"resume":true`, `"if_newest":"r"`} {
		s.do("", status.ErrBadRequest, `{"op":"start","run":"r",%s}`, fields)
	}
}

func TestAnswerCountsOnlyForTheQuestionSeen(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for attempt, text := range []string{"Delete a?", "Delete b?"} {
		s.do("", nil, `{"op":"start","run":"r","attempt":%d}`, attempt+1)
		s.do("", nil, `{"op":"ask","run":"r","attempt":%d,"question":"q","text":%q,"timeout":"30d"}`, attempt+1, text)
		s.do("", nil, `{"op":"ask","run":"r","attempt":%d,"question":"same","text":"Go?"}`, attempt+1)
	}
	s.do("", status.ErrBadRequest, `{"op":"ask","run":"r","attempt":2,"question":"long","text":"?","timeout":"31d"}`)
	s.restart()
	s.do("alice", status.ErrQuestionClosed, `{"op":"answer","run":"r","question":"q","value":1,"attempt":1}`)
	s.do("alice", status.ErrQuestionClosed, `{"op":"answer","run":"r","question":"q","value":1}`)
	s.do("alice", nil, `{"op":"answer","run":"r","question":"same","value":1}`)
	s.do("", nil, `{"op":"start","run":"r","attempt":3,"resume":true}`)
	s.do("alice", nil, `{"op":"answer","run":"r","question":"q","value":1,"attempt":2}`)
}

func TestLongQuestionsDoNotShareAnAnswer(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for _, size := range []int{4094, 4100, 5000, 500_000} {
		ask := func(want *status.Error, attempt int, end string) status.Question {
			t.Helper()
			return s.do("", want, `{"op":"ask","run":%d,"attempt":%d,"question":"q","text":%q}`, size, attempt, strings.Repeat("x", size)+end).Questions["q"]
		}
		s.do("", nil, `{"op":"start","run":%d}`, size)
		ask(nil, 1, "staging")
		s.do("alice", nil, `{"op":"answer","run":%d,"question":"q","value":"yes"}`, size)
		s.restart()
		s.do("", nil, `{"op":"start","run":%d,"attempt":2,"resume":true}`, size)
		ask(status.ErrQuestionExists, 2, "production")
		if q := ask(nil, 2, "staging"); q.Answer == nil || q.Text != strings.Repeat("x", 4093)+"…" {
			t.Errorf("the same question of %d bytes: %d bytes, answer %v", size, len(q.Text), q.Answer)
		}
		s.do("", nil, `{"op":"start","run":%d,"attempt":3}`, size)
		ask(nil, 3, "production")
		s.do("alice", status.ErrQuestionClosed, `{"op":"answer","run":%d,"question":"q","value":"yes"}`, size)
	}
}

func TestIfNewest(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	start := func(want *status.Error, run, newest string, attempt int) {
		t.Helper()
		s.do("", want, `{"op":"start","run":%q,"exclusive":"chat","if_newest":%q,"attempt":%d}`, run, newest, attempt)
	}
	start(nil, "t1", "", 1)
	start(nil, "t1", "", 1)
	if _, statusErr := s.try("", `{"op":"start","run":"t2","exclusive":"chat"}`); statusErr == nil || !strings.Contains(statusErr.Description, `"t1"`) {
		t.Errorf("the error does not name the open run: %v", statusErr)
	}
	s.do("", nil, `{"op":"end","run":"t1","state":"failed"}`)
	s.do("", nil, `{"op":"start","run":"job","exclusive":"other"}`)
	s.restart()
	start(status.ErrRunNotNewest, "t2", "", 1)
	start(nil, "t2", "t1", 1)
	s.do("", nil, `{"op":"end","run":"t2","state":"failed"}`)
	start(status.ErrRunNotNewest, "t1", "", 2)
	start(nil, "t2", "t1", 2)
	if list, _ := s.try("", `{"op":"list","exclusive":"other"}`); strings.Count(string(list), `"id"`) != 1 || !strings.Contains(string(list), `"job"`) {
		t.Errorf("the runs with the label other: %s", list)
	}
}

func TestEventIsReportedAgainAfterFailure(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	events := make(chan runs.Event, 10)
	var failed atomic.Bool
	s.deps.OnEvent = func(_ context.Context, e runs.Event) error {
		events <- e
		if !failed.Swap(true) {
			return errors.New("no space")
		}
		return nil
	}
	s.restart()
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.get("r")
	if first, second := <-events, <-events; first.ID != second.ID || second.Kind != "started" || len(s.stored("r")) != 1 {
		t.Errorf("%+v, then %+v", first, second)
	}
}

func TestFirstWorkerContinuesRunThatTimedOutInQueue(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for run, meanwhile := range map[string]func(){"in memory": func() {}, "archived": func() { s.Elapse(time.Hour) }, "recovered": s.restart} {
		s.do("", nil, `{"op":"start","run":%q}`, run)
		s.append(nil, run, "a", "1", "Queued. ")
		s.timeOut(run)
		meanwhile()
		s.do("", nil, `{"op":"start","run":%q,"attempt":1,"worker":"w"}`, run)
		s.append(nil, run, "a", "2", "Done.")
		if open := s.Stats().Open; open != 1 {
			t.Errorf("%s: %d runs are open", run, open)
		}
		s.restart()
		s.do("", nil, `{"op":"end","run":%q,"attempt":1,"state":"completed"}`, run)
		if got := s.get(run).Parts["a"]; got != "Queued. Done." {
			t.Errorf("%s: the text is %q", run, got)
		}
	}
}
