package broadcaster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/status"
)

// Question is a question for Run.AskQuestion. A zero field other than Text selects its default.
type Question struct {
	// ID lets a restarted worker wait for the same question again. Default: a random one.
	ID   string
	Text string
	// Options are the valid answers. Without any, every JSON value but null is valid.
	Options []string
	// Timeout is how long users have to answer. Default 24 hours, at most 30 days.
	Timeout time.Duration
	// Metadata is a JSON object.
	Metadata json.RawMessage
}

// Ask asks the users a question and waits for the first answer. With options, the answer is one
// of them. The error is status.ErrQuestionClosed if the question expires, and the cause of
// Context if that ends first.
func (r *Run) Ask(ctx context.Context, text string, options ...string) (status.Answer, error) {
	return r.AskQuestion(ctx, Question{Text: text, Options: options})
}

// AskQuestion is like Ask, but accepts all of a question's settings.
func (r *Run) AskQuestion(ctx context.Context, q Question) (status.Answer, error) {
	if r.ctx.Err() != nil {
		return status.Answer{}, context.Cause(r.ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.ctx, cancel)()
	q.ID = cmp.Or(q.ID, nuid.Next())
	state, err := r.ask(ctx, q)
	for err == nil && state.Attempt <= r.Attempt() && state.Questions[q.ID].State == status.QuestionOpen {
		next, pollErr := r.poll(ctx, state.Rev)
		if pollErr == nil {
			state = next
		} else if ctx.Err() != nil || !retryable(pollErr) {
			err = pollErr
		}
	}
	r.applyState(state, err)
	switch q := state.Questions[q.ID]; {
	case q.Answer != nil && !errors.Is(context.Cause(r.ctx), status.ErrWrongAttempt): // or two workers would act on it
		return *q.Answer, nil
	case r.ctx.Err() != nil:
		return status.Answer{}, context.Cause(r.ctx)
	case err != nil:
		return status.Answer{}, err
	default:
		return status.Answer{}, status.ErrQuestionClosed.Withf("the question is %s", q.State)
	}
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

func (r *Run) ask(ctx context.Context, q Question) (status.Run, error) {
	if err := r.Flush(ctx); err != nil {
		return status.Run{}, err
	}
	return r.call(ctx, status.RunRequest{
		Op: "ask", Attempt: r.attempt, Question: q.ID, Text: q.Text, Options: q.Options, Timeout: durationOrNone(q.Timeout), Metadata: q.Metadata,
	}, 0)
}
