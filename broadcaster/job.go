package broadcaster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/apiclient"
	"github.com/statuswire/statuswire/internal/protocol/jobclaim"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// replacedWait is how long a delivery is postponed after a later attempt has replaced it.
const replacedWait = 5 * time.Second

// Work is the work of a job or a step. Each attempt calls it from the beginning.
//
// ctx ends when a user cancels. Return an error then, such as ctx.Err(): nil means that the work has
// finished. ErrRunCancelled ends the run as cancelled also without a cancel, for example after a denied
// approval. The users of the conversation see the result and the error's text.
type Work func(ctx context.Context, job *Job) (result any, err error)

// JobOptions configures a job or a step. A zero field keeps what QueueRun has set, or else the default.
type JobOptions struct {
	// These are as in RunOptions. Timeout is also how long a retry waits after its worker has died.
	Title         string
	Timeout       time.Duration
	QueueTimeout  time.Duration
	NotCancelable bool
	Controllers   []status.UserID
	Metadata      json.RawMessage
	Category      status.Category
	Exclusive     string
	Parent        string
	IfExists      bool

	// KeepText adds this attempt's text to that of earlier ones, instead of replacing it. Set it for
	// work that continues from a checkpoint of its own.
	KeepText bool
	// Result, unless nil, is a pointer that gets the work's result as by json.Unmarshal, also if an
	// earlier attempt has completed the work. Only a result of up to 32 KiB is stored for that.
	Result any
	// Queue describes the queue that has delivered the job. Steps use their job's.
	Queue Queue
}

// Queue adapts a job queue to Publisher.Job. The directory examples/river has one for River.
type Queue struct {
	// Retry says what the queue does if the job returns err. If it is nil, an error fails the run,
	// and a retry starts it again.
	Retry func(err error) Retry
	// Postpone returns the error that makes the queue deliver the job again after wait, without using
	// up a retry. If it is nil, a second delivery waits inside Publisher.Job.
	Postpone func(wait time.Duration) error
}

// Retry is what a queue does after an error.
type Retry struct {
	// Follows means that the queue will retry the job.
	Follows bool
	// Postponed means that the error is no failure, but asks for a later delivery. Users do not see it.
	Postponed bool
	// After is the time until that delivery, or zero if it is unknown.
	After time.Duration
}

// Job reports on the work of Publisher.Job or Job.Step. It is safe for concurrent use, until the work
// returns.
type Job struct {
	p      *Publisher
	c      status.ConversationID
	id     string
	opts   JobOptions
	parent *Job // nil unless it is from Job.Step
	claim  *jobclaim.Claim
	ctx    context.Context // of the work

	reports   jobReports
	stepNames sync.Map // of the steps that this attempt is doing, or has done

	mu        sync.Mutex     // guards the fields below
	halted    error          // errWaiting or ErrRunCancelled, once a call has returned it to the work
	commitErr error          // why the last Commit did not call its function
	asked     map[string]int // how often each question without an ID was asked
}

// Job calls work and reports it as the run id in conversation c. It takes the run that QueueRun has
// created, or creates one. Return its error to your queue. At most one JobOptions may be given.
//
//   - If work returns nil, the run is completed.
//   - If the run was completed or cancelled before, work is not called, and the error is nil.
//   - If work stops for a cancel or for Job.AskAndRelease, the error is nil too.
//   - Other errors and panics are passed on. The run is queued again if the queue will retry, or ctx
//     was canceled as at a shutdown. Otherwise it has failed.
//   - While another worker holds the run, this delivery is postponed.
//   - While the server is unreachable, work goes on. Only asking and committing fail.
//
// Servers up to 0.5 reject it.
func (p *Publisher) Job(ctx context.Context, c status.ConversationID, id string, work Work, opts ...JobOptions) error {
	o, err := oneJobOptions(opts)
	if err == nil {
		err = p.deliver(ctx, c, id, work, o, nil)
	}
	if err == errWaiting || err == ErrRunCancelled {
		return nil
	}
	return err
}

// Step is Publisher.Job for a part of the work, with the id "<the job's id>.<name>". A later attempt
// skips a completed step, so read its result through JobOptions.Result. Each step needs its own name,
// and cannot have steps.
//
// Return Step's error: unlike Publisher.Job, it also reports a cancel, and a wait for an answer.
func (j *Job) Step(ctx context.Context, name string, work Work, opts ...JobOptions) error {
	o, err := oneJobOptions(opts)
	if err = cmp.Or(err, j.checkGoesOn()); err != nil {
		return err
	}
	if _, isUsed := j.stepNames.LoadOrStore(name, nil); isUsed { // it would be skipped as completed
		return status.ErrBadRequest.Withf("run %q already has a step %q: give each step its own name", j.id, name)
	}
	o.Parent, o.Title, o.Category = j.id, cmp.Or(o.Title, name), cmp.Or(o.Category, j.opts.Category)
	o.Queue = Queue{Retry: j.opts.Queue.Retry}
	ctx, cancel := j.stepContext(ctx, o.NotCancelable)
	defer cancel()
	if err = j.p.deliver(ctx, j.c, j.id+"."+name, work, o, j); err != nil {
		j.stepNames.Delete(name) // the work may retry it
	}
	return j.note(err)
}

// stepContext returns a context that ends with ctx and with the job's work.
func (j *Job) stepContext(ctx context.Context, ignoresCancel bool) (context.Context, context.CancelFunc) {
	if !ignoresCancel {
		return j.whileWorking(ctx)
	}
	shielded, cancel := withDeadlineOf(ctx)
	unregister := context.AfterFunc(ctx, func() {
		if ctx.Err() == context.Canceled && context.Cause(ctx) != ErrRunCancelled {
			cancel()
		}
	})
	return shielded, func() { unregister(); cancel() }
}

// whileWorking returns a context that also ends with that of the work.
func (j *Job) whileWorking(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	unregister := context.AfterFunc(j.ctx, func() { cancel(context.Cause(j.ctx)) })
	return ctx, func() { unregister(); cancel(nil) }
}

func oneJobOptions(opts []JobOptions) (o JobOptions, err error) {
	if len(opts) > 1 {
		return o, status.ErrBadRequest.Withf("the call has %d JobOptions: combine them into one", len(opts))
	}
	if len(opts) == 1 {
		o = opts[0]
	}
	if _, err := status.ParseCategory(string(o.Category)); err != nil && o.Category != "" {
		return o, status.ErrBadSubject.Withf("%v", err)
	}
	return o, nil
}

func (o JobOptions) startRequest(id string) status.RunRequest {
	request := RunOptions{
		Title: o.Title, Timeout: o.Timeout, QueueTimeout: o.QueueTimeout, NotCancelable: o.NotCancelable, Controllers: o.Controllers,
		Metadata: o.Metadata, Exclusive: o.Exclusive, Parent: o.Parent, IfExists: o.IfExists, Resume: o.KeepText,
	}.startRequest()
	request.Run = id
	return request
}

// deliver makes an attempt once no other worker holds the run.
func (p *Publisher) deliver(ctx context.Context, c status.ConversationID, id string, work Work, o JobOptions, parent *Job) error {
	if err := cmp.Or(checkConversation(c), checkRequest(o.startRequest(id))); err != nil {
		return err
	}
	for isFirst := true; ctx.Err() == nil; isFirst = false {
		j := &Job{p: p, c: c, id: id, opts: o, parent: parent, asked: map[string]int{}}
		err := j.attempt(ctx, work)
		refusal, _ := errors.AsType[*status.Error](j.claim.Decision())
		if refusal == nil || !refusal.Is(status.ErrRunHeld) && !refusal.Is(status.ErrWrongAttempt) {
			return err
		}
		wait := cmp.Or(time.Duration(runop.HeldSeconds(refusal))*time.Second, replacedWait)
		switch {
		case o.Queue.Postpone != nil:
			return o.Queue.Postpone(wait)
		case j.Attempt() != 0:
			return status.ErrWrongAttempt.Withf("another worker has replaced attempt %d of run %q", j.Attempt(), id)
		case isFirst:
			slog.Info("waiting for the other worker of a job", "conversation", c, "run", id)
		}
		pause.For(ctx.Done(), wait)
	}
	return context.Cause(ctx)
}

// attempt starts the run, calls the work unless the server says otherwise, and reports how it ended.
func (j *Job) attempt(ctx context.Context, work Work) error {
	var stop context.CancelCauseFunc
	j.ctx, stop = context.WithCancelCause(ctx)
	defer stop(nil)
	deps := jobclaim.Deps{Client: j.p.client(j.c), Patience: j.p.opts.Timeout, Outage: j.p.outage, StopWork: stop}
	if j.parent != nil {
		deps.Parent = j.parent.claim
	}
	j.claim = jobclaim.Start(ctx, deps, j.opts.startRequest(j.id))
	j.reports.init(j)
	j.claim.AwaitStart(ctx)
	switch err := j.claim.Err(); {
	case j.claim.Decision() != nil:
		return j.obey(j.claim.Decision())
	case err != nil && (j.parent == nil || j.parent.claim.Err() == nil && !apiclient.RunIsGone(err)): // otherwise the job goes on unreported
		return runError(j.id, runop.Start, err)
	case j.ctx.Err() != nil:
		return j.finish(ctx, nil, context.Cause(j.ctx))
	}
	result, err := j.call(work)
	return j.finish(ctx, result, err)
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
			j.leave(j.failure(errors.New("the work's goroutine has exited"), false))
			return
		}
		j.leave(j.failure(fmt.Errorf("panic: %v", value), false))
		panic(value) // with the stack of the work
	}()
	result, err := work(j.ctx, j)
	hasReturned = true
	return result, err
}

// Attempt returns the number of this attempt, or 0 while the server has not replied.
func (j *Job) Attempt() status.Attempt { return j.claim.Run().Attempt }

// Retries returns how many attempts have failed before this one.
func (j *Job) Retries() int { return j.claim.Run().Retries }

// Get returns the run with its whole text, questions and answers.
func (j *Job) Get(ctx context.Context) (status.Run, error) {
	j.flushBriefly(ctx)
	return j.p.GetRun(ctx, j.c, j.id)
}
