package broadcaster

import (
	"cmp"
	"context"

	"github.com/statuswire/statuswire/status"
)

// Step is Publisher.Job for a part of the work, with the id "<the job's id>.<name>". A later attempt
// skips a completed step, so read its result through JobOptions.Result. Each step needs its own name.
// Pages show a step of a step beside it, under their job.
//
// Return Step's error: unlike Publisher.Job, it also reports a cancel, and a wait for an answer.
func (j *Job) Step(ctx context.Context, name string, work Work, opts ...JobOptions) error {
	o, err := oneJobOptions(opts)
	if err = cmp.Or(err, j.checkGoesOn()); err != nil {
		return err
	}
	step := jobCall{
		publisher:    j.publisher,
		conversation: j.conversation,
		id:           j.id + "." + name,
		opts:         j.stepOptions(name, o),
		began:        j.began,
		parent:       j,
	}
	if !j.reserveStep(step.id, name) { // it would be skipped as completed
		return status.ErrBadRequest.Withf("run %q already has a step %q: give each step its own name", j.id, name)
	}
	ctx, cancel := j.stepContext(ctx, step.opts.NotCancelable)
	defer cancel()
	if err = step.deliver(ctx, work); err != nil {
		j.stepNames.Delete(name) // the work may retry it
	}
	return j.recordHalt(err)
}

func (j *Job) stepOptions(name string, o JobOptions) JobOptions {
	o.Parent = cmp.Or(j.opts.Parent, j.claim.Run().Parent, j.id) // the server has one level of steps
	o.Title = cmp.Or(o.Title, name)
	o.Category = cmp.Or(o.Category, j.opts.Category)
	o.Queue = Queue{Retry: j.opts.Queue.Retry}
	if o.OnError == nil {
		o.OnError = j.opts.OnError
	}
	if o.Parent != j.id && j.opts.NotCancelable {
		o.NotCancelable = true
	}
	return o
}

// reserveStep takes the id, unless another step has it. The step "a.b" has that of "b" inside "a".
func (j *Job) reserveStep(id, name string) bool {
	outermost := j
	for outermost.parent != nil {
		outermost = outermost.parent
	}
	if owner, _ := outermost.stepOwners.LoadOrStore(id, j.id); owner != j.id {
		return false
	}
	_, isUsed := j.stepNames.LoadOrStore(name, nil)
	return !isUsed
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
	return shielded, func() {
		unregister()
		cancel()
	}
}
