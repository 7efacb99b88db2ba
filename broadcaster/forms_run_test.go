//go:build integration

package broadcaster_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

var nextAttempt = broadcaster.RunOptions{Attempt: status.NextAttempt}

// answer asks a question, and has ann answer it.
func (s scenario) answer(name string, value any, options ...string) status.Answer {
	run := s.start(name, broadcaster.RunOptions{})
	answered := make(chan error, 1)
	go func() {
		testkit.Poll(func() bool {
			state, err := s.GetRun(s.ctx, "c1", s.id(name))
			return err != nil || state.State == status.RunWaiting
		})
		answered <- errorOnly(s.AnswerRun(s.ctx, "c1", s.id(name), broadcaster.UserAnswer{User: "ann", Question: "q/1", Value: value}))
	}()
	answer, err := run.AskQuestion(s.ctx, broadcaster.Question{ID: "q/1", Text: "Go?", Options: options})
	testkit.Must(s, errors.Join(err, <-answered, run.End(s.ctx, nil, nil)))
	return answer
}

func TestRuns(t *testing.T) {
	inEachForm(t, app.Options{}, map[string]func(scenario){
		"bad input": func(s scenario) {
			for _, id := range []string{"", ".", "..", "a\nb", "\xff", strings.Repeat("x", 257)} {
				s.wantError(errorOnly(s.StartRun(s.ctx, "c1", id, broadcaster.RunOptions{})), status.ErrBadRequest)
				s.wantError(errorOnly(s.GetRun(s.ctx, "c1", id)), status.ErrBadRequest)
			}
			s.wantError(errorOnly(s.StartRun(s.ctx, "nobody", "r", broadcaster.RunOptions{})), status.ErrUnknownConversation)
			s.wantError(errorOnly(s.GetRun(s.ctx, "c1", "missing")), status.ErrRunNotFound)
			s.wantError(s.start("", nextAttempt).End(s.ctx, strings.Repeat("x", 1<<20), nil), status.ErrTooLarge)
			if got := s.stored(""); got.State != status.RunFailed {
				s.Errorf("with a rejected result, the run is %s", got.State)
			}
		},
		"a deferred End fails the run after a panic": func(s scenario) {
			var value any
			func() {
				defer func() { value = recover() }()
				defer s.start("", nextAttempt).End(s.ctx, "ok", nil)
				panic("boom")
			}()
			if got := s.stored(""); value != "boom" || got.State != status.RunFailed || string(got.Error) != `"panic: boom"` {
				s.Errorf("the panic is %v, and the run is %s with the error %s", value, got.State, got.Error)
			}
		},
		"typed answers": func(s scenario) {
			if answer := s.answer("option", `"no" <é>`, "yes", `"no" <é>`); answer.Text() != `"no" <é>` || answer.User != "ann" {
				s.Errorf("got %q from %s", answer.Text(), answer.User)
			}
			var form struct{ Rows int }
			answer := s.answer("object", map[string]int{"rows": 3})
			testkit.Must(s, answer.Decode(&form))
			if form.Rows != 3 || answer.Text() != `{"rows":3}` || answer.Decode(new(bool)) == nil {
				s.Errorf("got %+v and %q", form, answer.Text())
			}
		},
		"a question outlives its worker": func(s scenario) {
			run, question := s.start("", nextAttempt), broadcaster.Question{ID: "q", Text: "Go?"}
			testkit.Must(s, errorOnly(run.AskWithoutWaiting(s.ctx, broadcaster.Question{ID: "other", Text: "Or?"})))
			testkit.Must(s, errorOnly(run.AskWithoutWaiting(s.ctx, question)))
			testkit.Must(s, errors.Join(run.Withdraw(s.ctx, "other"), run.Detach(s.ctx)))
			if got := s.stored(""); !got.Queued || got.Questions["other"].State != status.QuestionClosed {
				s.Errorf("got %+v", got)
			}
			testkit.Must(s, errorOnly(s.AnswerRun(s.ctx, "c1", s.id(""), broadcaster.UserAnswer{User: "ann", Question: "q", Value: true, Attempt: 1})))
			run = s.start("", broadcaster.RunOptions{Attempt: status.NextAttempt, Resume: true, IfExists: true})
			if answer, err := run.AskQuestion(s.ctx, question); err != nil || answer.Text() != "true" || !run.Resumed() || run.Attempt() != 2 {
				s.Errorf("attempt %d got %+v, %v", run.Attempt(), answer, err)
			}
		},
		"a cancel": func(s scenario) {
			run := s.start("", nextAttempt)
			s.wantError(errorOnly(s.CancelRun(s.ctx, "c1", s.id(""), "eve")), status.ErrNotTheirs)
			s.cancel("")
			s.wantError(errorOnly(run.Ask(s.ctx, "Go?")), broadcaster.ErrRunCancelled)
			testkit.Must(s, run.End(run.Context(), nil, run.Context().Err()))
			s.wantEnd("", status.RunCancelled, "")
			s.wantError(errorOnly(s.StartRun(s.ctx, "c1", s.id(""), nextAttempt)), broadcaster.ErrRunDone)
		},
		"a retry stops the old worker": func(s scenario) {
			old, retry := s.start("", nextAttempt), s.start("", nextAttempt)
			<-old.Context().Done()
			s.wantError(context.Cause(old.Context()), status.ErrWrongAttempt)
			testkit.Must(s, retry.End(s.ctx, nil, errors.New("no luck")))
			s.wantEnd("", status.RunFailed, `"no luck"`)
		},
		"a queued job": func(s scenario) {
			testkit.Must(s, errorOnly(s.QueueRun(s.ctx, "c1", s.id("job"), broadcaster.RunOptions{QueueTimeout: time.Hour})))
			testkit.Must(s, s.start("step", broadcaster.RunOptions{Parent: s.id("job")}).End(s.ctx, nil, nil))
			testkit.Must(s, s.EndRun(s.ctx, "c1", s.id("job"), nil, nil))
			if got := s.wantEnd("job", status.RunCompleted, ""); got.Children.Completed != 1 {
				s.Errorf("the steps are %+v", got.Children)
			}
		},
	})
}

func TestRevokedKeyEndsTheContext(t *testing.T) {
	inEachForm(t, app.Options{}, map[string]func(scenario){
		"revoked": func(s scenario) {
			run := s.start("", broadcaster.RunOptions{})
			if s.form == "embedded" { // it has no key, and loses access only with its server
				testkit.Must(s, s.server.app.Stop(s.ctx))
			} else {
				testkit.Must(s, errorOnly(s.server.operator.EndKey(s.ctx, "worker")))
			}
			<-run.Context().Done()
			testkit.Must(s, s.ctx.Err())
		},
	})
}
