package broadcaster

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// QueueRun creates a run that no worker holds yet, for a job that is being enqueued or for the
// parent of steps. It needs no heartbeats, and a cancel ends it at once. StartRun takes it. If the
// run exists, only opts.Controllers, opts.NotCancelable and opts.QueueTimeout can have an effect.
// opts.Attempt and opts.Resume must be zero.
//
// In a web request, give ctx a short deadline, and enqueue the job even after an error. Pass the
// controllers to its worker too, which then creates the run.
func (p *Publisher) QueueRun(ctx context.Context, c status.ConversationID, id string, opts RunOptions) (status.Run, error) {
	if err := checkConversation(c); err != nil {
		return status.Run{}, err
	}
	request := opts.startRequest()
	request.Run = id
	request.Queued = true
	run, err := p.runRequest(ctx, c, noWork, request)
	if run.State == status.RunCompleted || run.State == status.RunCancelled {
		slog.Warn("a run that has ended was queued again, so its job will be skipped: give each job its own id",
			"conversation", c, "run", id, "state", run.State)
	}
	return run, err
}

// EndRun ends a run without holding it, such as a queued parent whose steps are done. result and
// cause are as for Run.End. It does not stop a worker that holds the run.
func (p *Publisher) EndRun(ctx context.Context, c status.ConversationID, id string, result any, cause error) error {
	if err := checkConversation(c); err != nil {
		return err
	}
	r := &Run{publisher: p, conversation: c, id: id}
	state, err := r.state(ctx)
	if err != nil {
		return err
	}
	r.attempt = state.Attempt
	r.cancelRequested.Store(state.CancelRequested)
	r.passedNoReturn.Store(state.NoReturnAttempt != 0)
	return r.conclude(ctx, result, cause, nil)
}

// StartStep starts a run that is a step of this one. It is StartRun with RunOptions.Parent.
//
// ctx may be this run's Context, or derived from it. After a cancel of this run, the step can still
// write, and End reports it as cancelled. A step that is not cancelable, or has passed
// PointOfNoReturn, goes on: its own Context does not end, so do its work with that one.
func (r *Run) StartStep(ctx context.Context, id string, opts RunOptions) (*Run, error) {
	opts.Parent = r.id
	if opts.OnError == nil {
		opts.OnError = r.onError
	}
	return r.publisher.startRun(ctx, r.conversation, id, opts, r)
}

// Detach stops the heartbeats and ends Context, but leaves the run and its questions open. If
// StartRun had RunOptions.Attempt, the run is queued again, or cancelled if a user has requested
// that. Otherwise it times out unless it waits for an answer. The error
// tells whether a part has lost text, or the run could not be queued.
func (r *Run) Detach(ctx context.Context) error {
	defer r.stop(errDetached)
	hadLeft := r.hasLeft.Swap(true)
	held := r.token != "" && !hadLeft
	ctx, cancel := r.uninterrupted(ctx)
	defer cancel()
	err := r.finishParts(ctx)
	if q := r.abandoned.Swap(nil); q != nil && r.ctx.Err() == nil { // its caller has not gone on without the answer
		_, askErr := r.sendQuestion(ctx, *q)
		err = cmp.Or(err, askErr)
	}
	if r.isDeleted.Load() {
		return nil
	}
	if err != nil || !held { // a run with a gap in its text must not look ready to resume
		return err
	}
	r.finishHeartbeats(ctx)
	r.stop(errDetached)
	_, err = r.call(ctx, status.RunRequest{Op: runop.Release, Worker: r.token, KeepTimeout: true})
	if hasNothingToRelease(err) {
		return nil
	}
	return err
}

func hasNothingToRelease(err error) bool {
	isReplaced := errors.Is(err, status.ErrWrongAttempt) || errors.Is(err, status.ErrAttemptTaken)
	return isReplaced || apiclient.RunIsUnknown(err) || errors.Is(err, status.ErrRunDeleted)
}
