//go:build integration

package app_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// newRunPublisher connects the Go library with the built-in service key.
func newRunPublisher(t *testing.T, s runsServer) (*broadcaster.Publisher, *nats.Conn) {
	t.Helper()
	key, err := nats.NkeyOptionFromSeed(keys.ServiceFile(s.dataDir))
	testkit.Must(t, err)
	nc, err := nats.Connect(s.app.Endpoints().NATS, key, nats.Timeout(time.Minute))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
	testkit.Must(t, err)
	return publisher, nc
}

func TestRunLibraryRetries(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	publisher, _ := newRunPublisher(t, s)
	begin := func(t *testing.T, id string, opts broadcaster.RunOptions, text string) *broadcaster.Run {
		t.Helper()
		run, err := publisher.StartRun(t.Context(), "c", id, opts)
		testkit.Must(t, err)
		_, err = io.WriteString(run.Part("a"), text)
		testkit.Must(t, err)
		return run
	}
	wantErr := func(t *testing.T, got, want error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	refused := func(t *testing.T, id string, opts broadcaster.RunOptions, want error) {
		t.Helper()
		_, err := publisher.StartRun(t.Context(), "c", id, opts)
		wantErr(t, err, want)
	}

	t.Run("a retry stops the old worker", func(t *testing.T) {
		old := begin(t, `job/"1"`, broadcaster.RunOptions{}, "The capital of")
		retry := begin(t, `job/"1"`, broadcaster.RunOptions{Attempt: status.NextAttempt}, "It is Paris.")
		<-old.Context().Done()
		wantErr(t, context.Cause(old.Context()), status.ErrWrongAttempt)
		wantErr(t, old.End(t.Context(), nil, context.Canceled), status.ErrWrongAttempt)
		refused(t, `job/"1"`, broadcaster.RunOptions{Attempt: retry.Attempt()}, status.ErrAttemptTaken)
		testkit.Must(t, retry.End(t.Context(), nil, nil))
		s.alice.want(t, "GET /c/runs/job%2F%221%22", "", 200, `"parts":{"a":"It is Paris."}`)
		refused(t, `job/"1"`, broadcaster.RunOptions{Attempt: 3}, broadcaster.ErrRunDone)
	})

	t.Run("only the current attempt gets the answer", func(t *testing.T) {
		question := broadcaster.Question{ID: "q", Text: "Go?", Timeout: 30 * 24 * time.Hour}
		first := begin(t, "wait", broadcaster.RunOptions{Attempt: 1, NotCancelable: true}, "Plan.")
		if q, err := first.AskWithoutWaiting(t.Context(), question); err != nil || q.State != status.QuestionOpen {
			t.Fatal(q, err)
		}
		testkit.Must(t, first.Detach(t.Context()))
		second := begin(t, "wait", broadcaster.RunOptions{Attempt: 2, Resume: true}, " Still waiting.")
		failed := make(chan error, 1)
		go func() {
			_, err := second.AskQuestion(t.Context(), question)
			failed <- err
		}()
		third := begin(t, "wait", broadcaster.RunOptions{Attempt: 3, Resume: true}, " Done.")
		s.alice.want(t, "POST /c/runs/wait/questions/q/answer", `{"value":"yes","attempt":1}`, 200, `"cancelable":false`)
		wantErr(t, <-failed, status.ErrWrongAttempt)
		if q, err := third.AskWithoutWaiting(t.Context(), question); err != nil || q.Answer == nil || q.Answer.User != "alice" {
			t.Error(q, err)
		}
		if got, err := third.Get(t.Context()); err != nil || got.Parts["a"] != "Plan. Still waiting. Done." {
			t.Error(got.Parts, err)
		}
	})

	t.Run("long questions differ by their ends", func(t *testing.T) {
		run, plan := begin(t, "plan", broadcaster.RunOptions{}, "x"), strings.Repeat("é", 100_000)
		s.service.want(t, "PUT /c/runs/plan/questions/q", `{"text":"`+plan+`staging"}`, 200, "é…")
		for end, want := range map[string]error{"staging": nil, "production": status.ErrQuestionExists} {
			_, err := run.AskWithoutWaiting(t.Context(), broadcaster.Question{ID: "q", Text: plan + end})
			wantErr(t, err, want)
		}
	})

	t.Run("a replacement needs the option", func(t *testing.T) {
		wantErr(t, begin(t, "plain", broadcaster.RunOptions{}, "draft").Replace("a", "final"), status.ErrBadRequest)
		s.alice.want(t, "GET /c/runs/plain", "", 200, `"a":"draft"`)
	})

	t.Run("a cancelled run is not retried", func(t *testing.T) {
		begin(t, "cancelled", broadcaster.RunOptions{Attempt: 1}, "x")
		s.alice.want(t, "POST /c/runs/cancelled/cancel", "[]", 200, "")
		refused(t, "cancelled", broadcaster.RunOptions{Attempt: 2}, broadcaster.ErrRunDone)
	})

	t.Run("exclusive, with replacements of any size", func(t *testing.T) {
		run := begin(t, "turn", broadcaster.RunOptions{Exclusive: "chat", IfNewest: new(""), Replace: true}, "draft")
		refused(t, "second", broadcaster.RunOptions{Exclusive: "chat"}, status.ErrRunExclusive)
		for _, text := range []string{strings.Repeat("é\x01", 90_000), "", "final"} {
			testkit.Must(t, run.Replace("a", text))
			if got, err := run.Get(t.Context()); err != nil || got.Parts["a"] != text {
				t.Errorf("%d bytes, want %d: %v", len(got.Parts["a"]), len(text), err)
			}
		}
		testkit.Must(t, run.End(t.Context(), nil, errors.New(strings.Repeat("trace\n", 500_000))))
		s.service.want(t, "GET /c/runs/turn", "", 200, `"error":"trace\n`)
		s.alice.want(t, "GET /c/runs/turn", "", 200, `"error":"An error occurred."`)
		refused(t, "second", broadcaster.RunOptions{Exclusive: "chat", IfNewest: new("")}, status.ErrRunNotNewest)
	})
}

func TestOperatorsListAndEndRuns(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	s.operator.want(t, "POST /conversations", `{"id":42,"owner":7,"members":[8]}`, 201, `"id":"42","owner":"7","members":["8"]`)
	for _, run := range []string{"/c/runs/r1", "/42/runs/r2", "/c/runs/r3", "/42/runs/r.4", "/c/runs/r5"} {
		s.service.want(t, "PUT "+run, `{"attempt":2}`, 200, "")
		if run != "/c/runs/r3" {
			s.service.want(t, "PUT "+run+"/questions/q", `{"attempt":2,"text":"Go?"}`, 200, "")
		}
	}
	viewer := s.operator.withNewKey(t, "support", "viewer")
	viewer.wantPages(t, "/runs?limit=2&state=waiting", "runs", "id", "r5 r.4 r2 r1")
	viewer.want(t, "GET /runs?state=running", "", 200, `"last_heartbeat":"2`)
	if reply := s.alice.want(t, "GET /c/runs/r3", "", 200, ""); strings.Contains(reply, "last_heartbeat") {
		t.Errorf("a user gets %s", reply)
	}
	viewer.want(t, "POST /conversations/c/runs/r1/end", "", 403, "")
	s.operator.want(t, "POST /conversations/c/runs/r1/end", `{"state":"completed"}`, 400, "cancelled or failed")
	s.operator.want(t, "POST /conversations/c/runs/missing/end", "", 404, "20301")
	s.operator.want(t, "POST /conversations/c/runs/r1/end", "[]", 200, `"error":"ended by an operator"`)
	s.service.want(t, "PUT /c/runs/r1", `{"attempt":3}`, 200, `"state":"cancelled"`)
	s.operator.want(t, "POST /conversations/42/runs/r.4/end", `{"id":42,"state":"failed","reason":"stuck"}`, 200, `"error":"stuck"`)
	s.service.want(t, "PUT /42/runs/r.4", `{"attempt":3}`, 200, `"state":"running"`)
	testkit.Eventually(t, "the end is audited", func() bool {
		_, records := s.operator.do(t, "GET /audit?kind=run_ended", "")
		return strings.Contains(records, "ended run r.4 as failed")
	})
}
