package broadcaster

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// Commit passes the point of no return, and then calls commit. If a cancel or a deletion came first, or the
// server is unreachable, it returns an error instead. From then on, users cannot cancel the job, also if
// Commit was called in a step.
//
// A retry calls commit again, because the worker may have died during it. Make it safe to repeat, for
// example with a unique key on the job's id.
func (j *Job) Commit(ctx context.Context, commit func(context.Context) error) error {
	if err := j.passNoReturn(ctx); err != nil {
		return err
	}
	return commit(ctx)
}

func (j *Job) passNoReturn(ctx context.Context) error {
	err := j.checkGoesOn()
	if err == nil && j.parent != nil {
		err = j.recordHalt(j.parent.passNoReturn(ctx))
	}
	if err == nil {
		_, err = j.request(ctx, status.RunRequest{Op: runop.Update, Cancelable: new(false)})
		err = j.claim.AfterNoReturn(err)
	}
	j.setUnfinished(err)
	return err
}

// Ask asks the users a question, and waits for the first answer. A later attempt that asks the same
// question gets the same answer, so the question needs no ID. The error is status.ErrQuestionClosed if
// it expires. If only ctx ends, the question is withdrawn.
func (j *Job) Ask(ctx context.Context, q Question) (status.Answer, error) {
	ctx, cancel := j.whileWorking(ctx)
	defer cancel()
	request := j.askRequest(q)
	run, err := j.request(ctx, request)
	for err == nil && run.Questions[request.Question].State == status.QuestionOpen {
		run, err = j.claim.AwaitChange(ctx, run.Rev)
		state := run.Questions[request.Question].State
		isGone := state == "" || state == status.QuestionClosed
		if err == nil && isGone {
			run, err = j.request(ctx, request) // a timeout or a restore has closed it
		}
	}
	if err != nil && ctx.Err() != nil {
		cause := context.Cause(ctx)
		ctx := context.WithoutCancel(ctx)
		_, err = j.request(ctx, status.RunRequest{Op: runop.Withdraw, Question: request.Question})
		if !errors.Is(err, status.ErrQuestionClosed) {
			return status.Answer{}, j.recordHalt(cause)
		}
		run, err = j.request(ctx, request) // it was answered first
	}
	return j.answer(run.Questions[request.Question], err)
}

// AskAndRelease is like Ask, for an answer that can take days. While there is none, it returns an error
// that the work must return. The run then waits without a worker, and Publisher.Job returns nil. Enqueue
// the job again at the webhook run.answered: see VerifyWebhook.
func (j *Job) AskAndRelease(ctx context.Context, q Question) (status.Answer, error) {
	request := j.askRequest(q)
	run, err := j.request(ctx, request)
	return j.answer(run.Questions[request.Question], err)
}

func (j *Job) answer(q status.Question, err error) (status.Answer, error) {
	switch {
	case j.ctx.Err() != nil:
		err = context.Cause(j.ctx)
	case err != nil:
	case q.Answer != nil:
		return *q.Answer, nil
	case q.State == status.QuestionOpen:
		err = errWaiting
	default:
		err = status.ErrQuestionClosed.Withf("the question is %s", q.State)
	}
	return status.Answer{}, j.recordHalt(err)
}

// askRequest gives a question the id that a later attempt will give it too. A question that the work
// repeats needs a new answer.
func (j *Job) askRequest(q Question) status.RunRequest {
	if q.ID == "" {
		content := fmt.Appendf(nil, "%q %q %q %q", q.Text, q.Options, q.Metadata, slices.Sorted(slices.Values(q.Approvers)))
		digest := fmt.Sprintf("%.8x", sha256.Sum256(content))
		j.mu.Lock()
		defer j.mu.Unlock()
		j.asked[digest]++
		q.ID = fmt.Sprint(digest, "-", j.asked[digest])
	}
	return q.request()
}

// request sends a request that the work cannot go on without, after the text so far.
func (j *Job) request(ctx context.Context, request status.RunRequest) (status.Run, error) {
	request.Run = j.id
	if err := checkRequest(request); err != nil {
		return status.Run{}, err
	}
	if err := j.checkGoesOn(); err != nil {
		return status.Run{}, err
	}
	j.flushBriefly(ctx)
	run, err := within(ctx, j.publisher.opts.Timeout, func(ctx context.Context) (status.Run, error) {
		return j.claim.Do(ctx, request)
	})
	if err != nil && j.ctx.Err() != nil {
		return run, j.checkGoesOn()
	}
	return run, runError(j.id, request.Op, err)
}
