package broadcaster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// Question is a question for Job.Ask or Run.AskQuestion. A zero field other than Text selects its default.
type Question struct {
	// ID lets a restarted worker wait for the same question again. Default: a random one, and in a
	// Job one that follows from the question.
	ID   string
	Text string
	// Options are the valid answers. Without any, every JSON value but null is valid.
	Options []string
	// Timeout is how long users have to answer. Default 24 hours, at most 30 days.
	Timeout time.Duration
	// Metadata is a JSON object.
	Metadata json.RawMessage
	// Approvers, unless nil, are the users who may answer, in place of the run's controllers.
	Approvers []status.UserID
	// NeedsWorker makes the run time out without heartbeats while the question is open. Set it if no
	// later attempt would act on the answer.
	NeedsWorker bool
}

// Ask asks the users a question and waits for the first answer. With options, the answer is one
// of them. The error is status.ErrQuestionClosed if the question expires, and the cause of
// Context if that ends first. If only ctx ends, the question is withdrawn; an answer that came
// before that is still returned. Detach opens the last question again if it was withdrawn this way.
func (r *Run) Ask(ctx context.Context, text string, options ...string) (status.Answer, error) {
	return r.AskQuestion(ctx, Question{Text: text, Options: options})
}

// AskQuestion is like Ask, but accepts all of a question's settings.
func (r *Run) AskQuestion(ctx context.Context, q Question) (status.Answer, error) {
	if r.ctx.Err() != nil {
		return status.Answer{}, context.Cause(r.ctx)
	}
	if err := ctx.Err(); err != nil {
		return status.Answer{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.ctx, cancel)()
	q.ID = cmp.Or(q.ID, nuid.Next())
	state, err := r.ask(ctx, q)
	if err == nil {
		state, err = r.awaitAnswer(ctx, q.ID, state)
	}
	onlyCallerGaveUp := ctx.Err() != nil && r.ctx.Err() == nil && r.startCtx.Err() == nil
	if err != nil && onlyCallerGaveUp {
		if answered, ok := r.abandon(q.ID); ok {
			state = answered
			err = nil
		} else if state.Questions[q.ID].State == status.QuestionOpen && !q.NeedsWorker {
			r.abandoned.Store(&q)
		}
	}
	r.applyState(state, err)
	asked := state.Questions[q.ID]
	isReplaced := errors.Is(context.Cause(r.ctx), status.ErrWrongAttempt)
	switch {
	case asked.Answer != nil && !isReplaced: // or two workers would act on it
		return *asked.Answer, nil
	case r.ctx.Err() != nil:
		return status.Answer{}, context.Cause(r.ctx)
	case err != nil:
		return status.Answer{}, err
	default:
		return status.Answer{}, status.ErrQuestionClosed.Withf("the question is %s", asked.State)
	}
}

// awaitAnswer polls until the question is not open or a later attempt has begun. It returns the last
// known state, also with an error.
func (r *Run) awaitAnswer(ctx context.Context, question string, state status.Run) (status.Run, error) {
	for state.Attempt <= r.Attempt() && state.Questions[question].State == status.QuestionOpen {
		next, err := r.poll(ctx, state.Rev)
		if err == nil {
			state = next
		} else if ctx.Err() != nil || !apiclient.Temporary(err) {
			return state, err
		}
	}
	return state, nil
}

// AskWithoutWaiting asks a question and returns its current state. If it is open, the worker can
// call Detach and exit. The attempt that resumes the run gets the answer by asking again, so the
// question needs an ID.
func (r *Run) AskWithoutWaiting(ctx context.Context, q Question) (status.Question, error) {
	if q.ID == "" {
		return status.Question{}, status.ErrBadRequest.Withf("the question has no ID, so a later attempt could not find its answer")
	}
	state, err := r.ask(ctx, q)
	r.applyState(state, err)
	return state.Questions[q.ID], err
}

// Withdraw closes an open question, such as one from AskWithoutWaiting. The error is
// status.ErrQuestionClosed if it was answered first.
func (r *Run) Withdraw(ctx context.Context, question string) error {
	if q := r.abandoned.Load(); q != nil && q.ID == question {
		r.abandoned.CompareAndSwap(q, nil)
	}
	return r.withdraw(ctx, question)
}

func (r *Run) withdraw(ctx context.Context, question string) error {
	state, err := r.call(ctx, status.RunRequest{Op: runop.Withdraw, Question: question})
	r.applyState(state, err)
	return err
}

// abandon withdraws a question whose caller has stopped waiting, or returns the run if it was
// answered first. The caller's context has ended, so a slow withdrawal continues in the background.
func (r *Run) abandon(question string) (state status.Run, answered bool) {
	result := make(chan status.Run, 1)
	done := make(chan struct{})
	r.withdrawals.Store(question, done)
	go func() {
		defer r.withdrawals.CompareAndDelete(question, done)
		defer close(done)
		var state status.Run
		if errors.Is(r.withdraw(r.ctx, question), status.ErrQuestionClosed) {
			state, _ = r.state(r.ctx) // the caller has an error already
		}
		result <- state
	}()
	select {
	case state = <-result:
	case <-time.After(r.publisher.opts.AttemptTimeout):
	}
	return state, state.Questions[question].Answer != nil
}

func (r *Run) ask(ctx context.Context, q Question) (status.Run, error) {
	if err := r.Flush(ctx); err != nil {
		return status.Run{}, err
	}
	r.abandoned.Store(nil)
	return r.sendQuestion(ctx, q)
}

func (r *Run) sendQuestion(ctx context.Context, q Question) (status.Run, error) {
	if done, ok := r.withdrawals.Load(q.ID); ok { // it would close the new question
		select {
		case <-done.(chan struct{}):
		case <-ctx.Done():
			return status.Run{}, ctx.Err()
		}
	}
	return r.call(ctx, q.request())
}

func (q Question) request() status.RunRequest {
	return status.RunRequest{
		Op:          runop.Ask,
		Question:    q.ID,
		Text:        q.Text,
		Options:     q.Options,
		Timeout:     durationOrNone(q.Timeout),
		Metadata:    q.Metadata,
		Approvers:   q.Approvers,
		NeedsWorker: q.NeedsWorker,
	}
}
