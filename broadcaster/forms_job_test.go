//go:build integration

package broadcaster_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func (s scenario) job(work broadcaster.Work, opts ...broadcaster.JobOptions) error {
	return s.Job(s.ctx, "c1", s.id("job"), work, opts...)
}

func (s scenario) forbiddenWork(context.Context, *broadcaster.Job) (any, error) {
	s.Error("the work was called")
	return nil, nil
}

func (s scenario) wantPart(run status.Run, part, want string) {
	s.Helper()
	if got := run.Parts[part]; got != want {
		s.Errorf("the part %s is %.200q, want %.200q", part, got, want)
	}
}

func nestedArrays(levels int) json.RawMessage {
	return json.RawMessage(strings.Repeat("[", levels) + strings.Repeat("]", levels))
}

// TestJobs has what job_outcomes.json does not.
func TestJobs(t *testing.T) { inEachForm(t, app.Options{}, jobScenarios) }

var jobScenarios = map[string]func(scenario){
	"text, replacements and progress": func(s scenario) {
		long := strings.Repeat("é😀", 9000)
		testkit.Must(s, s.job(func(ctx context.Context, job *broadcaster.Job) (any, error) {
			for i := range len(long) {
				get(job.Part("answer").Write([]byte{long[i]}))
				job.Replace("count", fmt.Sprint(i))
				if i == 3 { // inside a character
					s.wantPart(get(job.Get(ctx)), "answer", "é")
				}
			}
			job.Replace("long", long+long)
			job.Replace("emptied", "text")
			get(job.Get(ctx))
			job.Replace("emptied", "")
			job.Progress("Rows", 2, 3)
			return nil, nil
		}))
		run := s.wantEnd("job", status.RunCompleted, "")
		for part, want := range map[string]string{"answer": long, "count": fmt.Sprint(len(long) - 1), "long": long + long, "emptied": ""} {
			s.wantPart(run, part, want)
		}
		if !strings.Contains(string(run.Progress), "Rows: 2 of 3") {
			s.Errorf("the progress is %s", run.Progress)
		}
	},
	"a rejected status does not hold up the next": func(s scenario) {
		testkit.Must(s, s.job(func(_ context.Context, job *broadcaster.Job) (any, error) {
			job.Publish(status.Message{Category: "unknown", Text: "lost"})
			job.Publish(status.Message{Category: "progress", Text: strings.Repeat("long", 50_000)})
			return nil, nil
		}))
		if run := s.wantEnd("job", status.RunCompleted, ""); !strings.Contains(string(run.Progress), "longlong") {
			s.Errorf("the progress is %s", run.Progress)
		}
	},
	"the log outlasts an approval": func(s scenario) {
		work := func(ctx context.Context, job *broadcaster.Job) (any, error) {
			slog.New(job.LogHandler(nil)).Info("began")
			return job.AskAndRelease(ctx, broadcaster.Question{Text: "Go?"})
		}
		testkit.Must(s, s.job(work))
		s.answerOpenQuestion("job")
		testkit.Must(s, s.job(work))
		if log := s.wantEnd("job", status.RunCompleted, "").Parts["log"]; strings.Count(log, "began") != 2 {
			s.Errorf("the log is %q", log)
		}
	},
	"KeepText adds to a failed attempt's text": func(s scenario) {
		for _, err := range []error{errBoom, nil} {
			s.wantError(s.job(func(_ context.Context, job *broadcaster.Job) (any, error) {
				fmt.Fprint(job.Part("answer"), job.Retries())
				return nil, err
			}, broadcaster.JobOptions{KeepText: true}), err)
		}
		s.wantPart(s.stored("job"), "answer", "01")
	},
	"Ask waits, and withdraws when its context ends": func(s scenario) {
		impatient, giveUp := context.WithCancel(s.ctx)
		defer giveUp()
		done := make(chan error)
		go func() {
			done <- s.job(func(ctx context.Context, job *broadcaster.Job) (any, error) {
				_, err := job.Ask(impatient, broadcaster.Question{ID: "first", Text: "Now?"})
				done <- err
				answer, err := job.Ask(ctx, broadcaster.Question{Text: "Go?"})
				return answer.Text(), err
			})
		}()
		testkit.Eventually(s, "the job waits", func() bool {
			run, _ := s.GetRun(s.ctx, "c1", s.id("job"))
			return run.State == status.RunWaiting
		})
		giveUp()
		s.wantError(<-done, context.Canceled)
		s.answerOpenQuestion("job")
		testkit.Must(s, <-done)
		if run := s.stored("job"); string(run.Result) != `"yes"` || run.Questions["first"].State != status.QuestionClosed {
			s.Errorf("the run is %+v", run)
		}
	},
	"an expired question is an error": func(s scenario) {
		s.wantError(s.job(func(ctx context.Context, job *broadcaster.Job) (any, error) {
			return job.Ask(ctx, broadcaster.Question{Text: "Go?", Timeout: 100 * time.Millisecond})
		}), status.ErrQuestionClosed)
	},
	"a second delivery without a queue waits": func(s scenario) {
		testkit.Must(s, s.job(func(ctx context.Context, _ *broadcaster.Job) (any, error) {
			ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
			defer cancel()
			s.wantError(s.Job(ctx, "c1", s.id("job"), s.forbiddenWork), context.DeadlineExceeded)
			return nil, nil
		}))
		s.wantEnd("job", status.RunCompleted, "")
	},
	"a cancelled step cancels its job": func(s scenario) {
		testkit.Must(s, s.job(func(ctx context.Context, job *broadcaster.Job) (any, error) {
			s.wantError(job.Step(ctx, "s", func(ctx context.Context, _ *broadcaster.Job) (any, error) {
				s.cancel("job.s")
				<-ctx.Done()
				return nil, ctx.Err()
			}), broadcaster.ErrRunCancelled)
			return nil, job.Step(ctx, "next", s.forbiddenWork)
		}))
		s.wantEnd("job", status.RunCancelled, "")
	},
	"a step that is not cancelable goes on": func(s scenario) {
		testkit.Must(s, s.job(func(outer context.Context, job *broadcaster.Job) (any, error) {
			err := job.Step(outer, "s", func(ctx context.Context, step *broadcaster.Job) (any, error) {
				s.cancel("job")
				<-outer.Done()
				return nil, errorOnly(step.Get(ctx))
			}, broadcaster.JobOptions{NotCancelable: true})
			return nil, errors.Join(err, outer.Err())
		}))
		s.wantEnd("job.s", status.RunCompleted, "")
		s.wantEnd("job", status.RunCancelled, "")
	},
	"a result that is too large is left out": func(s scenario) {
		var got string
		opts, large := broadcaster.JobOptions{Result: &got}, strings.Repeat("x", 40_000)
		testkit.Must(s, s.job(func(context.Context, *broadcaster.Job) (any, error) { return large, nil }, opts))
		s.wantEnd("job", status.RunCompleted, "")
		if err := s.job(s.forbiddenWork, opts); got != large || err == nil || !strings.Contains(err.Error(), "not stored") {
			s.Errorf("a result of %d bytes, and then the error %v", len(got), err)
		}
	},
	"a result of 62 levels is stored": func(s scenario) {
		result := nestedArrays(62)
		testkit.Must(s, s.job(func(context.Context, *broadcaster.Job) (any, error) { return result, nil }))
		if run := s.wantEnd("job", status.RunCompleted, ""); string(run.Result) != string(result) {
			s.Errorf("the stored result is %s", run.Result)
		}
	},
	"a result of 63 levels is left out": func(s scenario) {
		testkit.Must(s, s.job(func(context.Context, *broadcaster.Job) (any, error) { return nestedArrays(63), nil }))
		if run := s.wantEnd("job", status.RunCompleted, ""); string(run.Result) != `{"result_omitted":true}` {
			s.Errorf("the stored result is %s", run.Result)
		}
	},
	"a goroutine that exits has failed": func(s scenario) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			_ = s.job(func(context.Context, *broadcaster.Job) (any, error) { runtime.Goexit(); return nil, nil })
		}()
		<-done
		s.wantEnd("job", status.RunFailed, `"the work's goroutine has exited"`)
	},
	"a wrong call fails before the work": func(s scenario) {
		s.wantError(s.Job(s.ctx, "unknown", "job", s.forbiddenWork), status.ErrUnknownConversation)
		s.wantError(s.Job(s.ctx, "c1", "", s.forbiddenWork), status.ErrBadRequest)
		s.wantError(s.job(s.forbiddenWork, broadcaster.JobOptions{IfExists: true}), status.ErrRunNotFound)
		s.wantError(s.job(s.forbiddenWork, broadcaster.JobOptions{}, broadcaster.JobOptions{}), status.ErrBadRequest)
	},
}
