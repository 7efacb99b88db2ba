package broadcaster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/status"
)

// replacedWait is how long a delivery is postponed after a later attempt has replaced it.
const replacedWait = 5 * time.Second

// jobCall is one call of Publisher.Job or Job.Step.
type jobCall struct {
	publisher    *Publisher
	conversation status.ConversationID
	id           string
	opts         JobOptions
	began        time.Time // when the job was enqueued or called
	parent       *Job      // nil unless it is from Job.Step
	// hasWaited means that another worker has held the run. Only the server can say that this is over.
	hasWaited bool
	// lastAttempt, unless nil, gets the number of the attempt that the call has made, if any.
	lastAttempt *status.Attempt
}

// deliverJob is deliver with the error for the queue.
func (call jobCall) deliverJob(ctx context.Context, work Work) error {
	call.began = apiclient.BeganAt(call.opts.Queue.EnqueuedAt)
	err := call.deliver(ctx, work)
	if err == errWaiting || err == ErrRunCancelled {
		return nil
	}
	return err
}

// deliver makes an attempt once no other worker holds the run.
func (call jobCall) deliver(ctx context.Context, work Work) error {
	outcome := cmp.Or(call.opts.Outcome, new(Outcome))
	*outcome = ""
	if err := cmp.Or(checkConversation(call.conversation), checkRequest(call.opts.startRequest(call.id))); err != nil {
		return err
	}
	for ctx.Err() == nil {
		j := &Job{jobCall: call, asked: map[string]int{}}
		err := j.attempt(ctx, work)
		dismissal := j.claim.Dismissal()
		wait := delayAfter(dismissal)
		switch {
		case wait == 0:
			*outcome = outcomeOf(err, dismissal)
			return err
		case call.opts.Queue.Postpone != nil:
			return call.opts.Queue.Postpone(wait)
		case j.Attempt() != 0:
			return status.ErrWrongAttempt.Withf("another worker has replaced attempt %d of run %q", j.Attempt(), call.id)
		case !call.hasWaited:
			slog.Info("waiting for the other worker of a job", "conversation", call.conversation, "run", call.id)
		}
		call.hasWaited = true
		pause.For(ctx.Done(), wait)
	}
	return context.Cause(ctx)
}

// delayAfter returns how long to wait for another worker that has the run, and otherwise 0.
func delayAfter(dismissal error) time.Duration {
	if errors.Is(dismissal, status.ErrWrongAttempt) {
		return replacedWait
	}
	return apiclient.HeldFor(dismissal)
}

// attempt starts the run, calls the work unless the server says otherwise, and reports how it ended.
func (j *Job) attempt(ctx context.Context, work Work) error {
	var stop context.CancelCauseFunc
	j.ctx, stop = context.WithCancelCause(ctx)
	defer stop(nil)
	deps := jobclaim.Deps{
		Client:   j.publisher.client(j.conversation, j.began),
		Sender:   j.publisher.sender,
		Patience: j.publisher.opts.Timeout,
		Outage:   j.publisher.outage,
		StopWork: stop,
	}
	if j.parent != nil {
		deps.Parent = j.parent.claim
	}
	j.claim = jobclaim.Start(ctx, deps, j.opts.startRequest(j.id))
	if j.lastAttempt != nil {
		defer func() { *j.lastAttempt = j.Attempt() }()
	}
	j.reports.init(j)
	if j.hasWaited {
		j.claim.AwaitReply(ctx)
	} else {
		j.claim.AwaitStart(ctx)
	}
	switch err := j.claim.Err(); {
	case j.claim.Dismissal() != nil:
		return j.obey(j.claim.Dismissal())
	case err != nil && !j.continuesUnreported(err):
		return runError(j.id, runop.Start, err)
	case j.ctx.Err() != nil:
		return j.finish(ctx, nil, context.Cause(j.ctx))
	}
	result, err := j.call(work)
	return j.finish(ctx, result, err)
}

// continuesUnreported reports whether this is a step that could not start, of a job that goes on
// without its run.
func (j *Job) continuesUnreported(startErr error) bool {
	isGone := apiclient.RunIsGone(startErr) || errors.Is(startErr, status.ErrRunDeleted)
	return j.parent != nil && (j.parent.claim.Err() != nil || isGone)
}

// call calls the work. If that does not return, call reports the failure.
func (j *Job) call(work Work) (any, error) {
	hasReturned := false
	defer func() {
		if hasReturned {
			return
		}
		value := recover()
		if value == nil {
			j.reportCrash(errors.New("the work's goroutine has exited"))
			return
		}
		j.reportCrash(fmt.Errorf("panic: %v", value))
		panic(value) // with the stack of the work
	}()
	result, err := work(j.ctx, j)
	hasReturned = true
	return result, err
}
