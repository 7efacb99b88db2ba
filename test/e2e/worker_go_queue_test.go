//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestGoLibraryQueuesStepsAndCancels(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	alice, ctx := s.run(t, "token", "--user", "alice"), t.Context()
	publisher, err := broadcaster.NewPublisher(connectAs(t, s, "service"), broadcaster.PublisherOptions{})
	testkit.Must(t, err)

	next := broadcaster.RunOptions{Attempt: status.NextAttempt}
	start := func(t *testing.T, id string, opts broadcaster.RunOptions) *broadcaster.Run {
		t.Helper()
		run, err := publisher.StartRun(ctx, "c1", id, opts)
		testkit.Must(t, err)
		return run
	}
	stored := func(id string) (run status.Run) {
		_ = json.Unmarshal([]byte(s.run(t, "run", "show", "c1", id, "--json")), &run) // callers check the fields
		return run
	}
	want := func(t *testing.T, id string, state status.RunState, reason string) {
		t.Helper()
		if run := stored(id); run.State != state || string(run.Error) != reason {
			t.Errorf("run %s is %s with error %s, want %s with %s", id, run.State, run.Error, state, reason)
		}
	}
	cancel := func(t *testing.T, id string) {
		s.wantRunReply(t, alice, "POST runs/"+id+"/cancel", "", `"cancel_requested":true`)
	}
	wantIs := func(t *testing.T, err, target error) {
		t.Helper()
		if !errors.Is(err, target) {
			t.Fatalf("got %v, want %v", err, target)
		}
	}

	t.Run("end after a cancel", func(t *testing.T) {
		rollback := errors.New("rollback failed")
		for id, tt := range map[string]struct {
			cause  error
			state  status.RunState
			reason string
		}{
			"finished": {nil, status.RunCompleted, ""},
			"bare":     {fmt.Errorf("query: %w", context.Canceled), status.RunCancelled, ""},
			"error":    {rollback, status.RunCancelled, `"rollback failed"`},
			"joined":   {errors.Join(broadcaster.ErrRunCancelled, rollback), status.RunCancelled, `"a user cancelled the run\nrollback failed"`},
		} {
			run := start(t, id, next)
			cancel(t, id)
			<-run.Context().Done()
			testkit.Must(t, run.End(run.Context(), nil, tt.cause))
			want(t, id, tt.state, tt.reason)
		}
	})

	t.Run("queue and steps", func(t *testing.T) {
		for _, id := range []string{"job", "dropped"} {
			queued, err := publisher.QueueRun(ctx, "c1", id, broadcaster.RunOptions{Title: "Import"})
			if err != nil || !queued.Queued {
				t.Fatalf("got %+v, %v", queued, err)
			}
		}
		testkit.Must(t, start(t, "rows", broadcaster.RunOptions{Parent: "job"}).End(ctx, nil, nil))
		testkit.Must(t, publisher.EndRun(ctx, "c1", "job", 3, nil))
		if job := stored("job"); job.State != status.RunCompleted || string(job.Result) != "3" || job.Children.Completed != 1 {
			t.Errorf("the job is %+v", job)
		}
		cancel(t, "dropped")
		_, err := publisher.StartRun(ctx, "c1", "dropped", broadcaster.RunOptions{})
		wantIs(t, err, broadcaster.ErrRunDone)

		parent := start(t, "parent", next)
		step, err := parent.StartStep(ctx, "step", broadcaster.RunOptions{})
		testkit.Must(t, err)
		cancel(t, "parent")
		wantIs(t, step.PointOfNoReturn(ctx), broadcaster.ErrRunCancelled)
		wantIs(t, context.Cause(step.Context()), broadcaster.ErrRunCancelled)
		_, err = parent.StartStep(ctx, "late", broadcaster.RunOptions{})
		wantIs(t, err, broadcaster.ErrRunDone)
	})

	t.Run("only the holder releases", func(t *testing.T) {
		holder := start(t, "held", next)
		testkit.Must(t, start(t, "held", broadcaster.RunOptions{}).Detach(ctx))
		if stored("held").Queued {
			t.Error("a helper has released the run")
		}
		testkit.Must(t, holder.Detach(ctx))
		testkit.Must(t, start(t, "held", next).Detach(ctx))
		if run := stored("held"); !run.Queued || run.Attempt != 2 {
			t.Errorf("the run is %+v", run)
		}
		testkit.Must(t, publisher.EndRun(ctx, "c1", "held", nil, errors.New("given up")))
		want(t, "held", status.RunFailed, `"given up"`)
	})

	t.Run("point of no return", func(t *testing.T) {
		run := start(t, "commit", next)
		testkit.Must(t, run.PointOfNoReturn(ctx))
		if got := stored("commit"); got.Cancelable || got.NoReturnAttempt != 1 {
			t.Errorf("the run is %+v", got)
		}
		testkit.Must(t, run.End(ctx, nil, broadcaster.ErrRunCancelled))
		want(t, "commit", status.RunFailed, `"a user cancelled the run"`)
	})

	t.Run("withdrawal", func(t *testing.T) {
		question := broadcaster.Question{ID: "q", Text: "Go?", Approvers: []status.UserID{"bob"}}
		// ask stops waiting with stop, once the question is stored.
		ask := func(ctx context.Context, run *broadcaster.Run, id string, stop func()) {
			done := make(chan error)
			go func() {
				_, err := run.AskQuestion(ctx, question)
				done <- err
			}()
			testkit.Eventually(t, "the run waits", func() bool { return stored(id).State == status.RunWaiting })
			stop()
			wantIs(t, <-done, context.Canceled)
		}
		run := start(t, "impatient", next)
		waiting, stop := context.WithCancel(ctx)
		ask(waiting, run, "impatient", stop)
		testkit.Eventually(t, "the question is closed", func() bool { return stored("impatient").Questions["q"].State == status.QuestionClosed })
		testkit.Must(t, run.Detach(ctx))
		if got := stored("impatient"); got.State != status.RunWaiting || !got.Queued || len(got.Questions["q"].Approvers) != 1 {
			t.Errorf("after Detach, the run is %+v", got)
		}

		process, shutDown := context.WithCancel(ctx)
		run, err := publisher.StartRun(process, "c1", "shutdown", next)
		testkit.Must(t, err)
		ask(process, run, "shutdown", shutDown)
		want(t, "shutdown", status.RunWaiting, "")

		run = start(t, "explicit", next)
		asked, err := run.AskWithoutWaiting(ctx, broadcaster.Question{ID: "q", Text: "Go?", NeedsWorker: true})
		if err != nil || !asked.NeedsWorker {
			t.Fatalf("got %+v, %v", asked, err)
		}
		testkit.Must(t, run.Withdraw(ctx, "q"))
		want(t, "explicit", status.RunRunning, "")
	})
}
