package broadcaster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/status"
)

// PointOfNoReturn makes the run uncancelable for the rest of this attempt. Call it before a step
// that cannot be undone, and take that step only if it returns nil. The error is ErrRunCancelled if
// a cancel came first, and matches it after a deletion.
func (r *Run) PointOfNoReturn(ctx context.Context) error {
	r.beginCommit()
	defer r.endCommit()
	if r.ctx.Err() != nil {
		return context.Cause(r.ctx)
	}
	callerGaveUp := ctx.Err() != nil && !runOf(ctx).causedEndOf(ctx)
	if r.outer != nil && !callerGaveUp { // the server decides whether the job's cancel came first
		var cancel context.CancelFunc
		ctx, cancel = r.uninterrupted(ctx)
		defer cancel()
	}
	var state status.Run
	err := r.Flush(ctx)
	if err == nil {
		state, err = within(ctx, r.publisher.opts.Timeout, r.worker().PassNoReturn)
		err = runError(r.id, runop.Update, err)
	}
	state.CancelRequested = state.CancelRequested || errors.Is(err, status.ErrRunCancelRequested)
	r.applyState(state, err)
	switch {
	case err == nil && r.fate.Commit(), r.outlivesDeletion():
		r.passedNoReturn.Store(true)
		return nil
	case r.isDeleted.Load():
		return jobclaim.ErrDeleted
	case r.cancelRequested.Load():
		return ErrRunCancelled
	}
	return err
}

// End ends the run. If cause is nil, the work has finished, and the run is completed with result,
// even after a cancel request. result may be nil. With a cause, the run is cancelled if a user has
// requested that or cause is ErrRunCancelled, and otherwise failed. Once any attempt has passed
// PointOfNoReturn, it is always failed. cause becomes the run's error, unless it only reports the
// cancellation. Users see only what RunOptions.OnError returns for it. If a part has lost text, or the
// result is rejected, the run ends as failed instead of completed, and End returns that error.
//
// End works even if ctx has already ended, as Context has after a cancel request;
// PublisherOptions.Timeout then limits it. Heartbeats stop even if End fails. A deleted run is no error.
//
// As in "defer run.End(…)", End fails the run after a panic, which then continues. Go lets only the deferred
// function itself see a panic, so a function literal around End must recover and pass a cause.
// Publisher.Job needs neither.
func (r *Run) End(ctx context.Context, result any, cause error) error {
	if value := recover(); value != nil {
		defer panic(value) // with the stack of the work
		cause = fmt.Errorf("panic: %v", value)
	}
	defer r.stop(status.ErrRunEnded)
	r.hasLeft.Store(true)
	r.abandoned.Store(nil)
	ctx, cancel := r.uninterrupted(ctx)
	defer cancel()
	flushErr := r.finishParts(ctx)
	if cause != nil {
		r.explainFailure(ctx, cause)
	}
	if err := r.conclude(ctx, result, cause, flushErr); !r.isDeleted.Load() {
		return err
	}
	return nil
}

// conclude chooses the final state. flushErr reports lost text.
func (r *Run) conclude(ctx context.Context, result any, cause, flushErr error) error {
	stoppedForCancel := cause != nil && r.cancelRequested.Load()
	cancelled := stoppedForCancel || errors.Is(cause, ErrRunCancelled)
	switch {
	case cancelled && !r.passedNoReturn.Load():
		if onlyCancellation(cause) {
			cause = flushErr
		}
		return r.endAs(ctx, status.RunCancelled, cause)
	case errors.Is(cause, context.Canceled) && flushErr != nil: // lost text has ended Context
		return r.endAs(ctx, status.RunFailed, flushErr)
	case cause != nil:
		return r.endAs(ctx, status.RunFailed, cause)
	case flushErr != nil:
		return errors.Join(flushErr, r.endAs(ctx, status.RunFailed, flushErr))
	}
	data, err := strictjson.Encode(result)
	if err != nil {
		err = status.ErrNotJSON.Withf("cannot encode the result: %v", err)
	} else {
		err = r.end(ctx, status.RunRequest{State: status.RunCompleted, Result: data})
	}
	if isInvalidResult(err) {
		return errors.Join(err, r.endAs(ctx, status.RunFailed, err))
	}
	return err
}

func isInvalidResult(err error) bool {
	refusal, ok := errors.AsType[*status.Error](err)
	return ok && (refusal.Code == http.StatusBadRequest || errors.Is(refusal, status.ErrTooLarge))
}

// onlyCancellation reports whether err wraps nothing but the cancellation.
func onlyCancellation(err error) bool {
	if _, ok := err.(skippedStepError); ok {
		return true
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return !slices.ContainsFunc(joined.Unwrap(), func(err error) bool { return !onlyCancellation(err) })
	}
	if inner := errors.Unwrap(err); inner != nil {
		return onlyCancellation(inner)
	}
	return errors.Is(err, ErrRunCancelled) || errors.Is(err, context.Canceled)
}

func (r *Run) endAs(ctx context.Context, state status.RunState, cause error) error {
	request := status.RunRequest{State: state}
	if cause != nil {
		logger := slog.With("conversation", r.conversation, "run", r.id)
		request = errorPolicy{r.onError, runop.HiddenError, logger}.withError(request, cause)
	}
	return r.end(ctx, request)
}

func (r *Run) end(ctx context.Context, request status.RunRequest) error {
	request.Op = runop.End
	_, err := r.call(ctx, request)
	return err
}
