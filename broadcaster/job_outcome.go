package broadcaster

import (
	"errors"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/status"
)

// This file decides what the server and the caller are told about a job. It sends nothing.

// errWaiting unwinds work that waits for an answer without a worker.
var errWaiting = errors.New("the job waits for an answer: return this error from the work")

// workEnd is what is known when the work has ended.
type workEnd struct {
	err             error // nil if the work has finished
	halted          error // see Job.halted
	cancelRequested bool
	isShutdown      bool
	isStep          bool
	hasQueue        bool
	retry           Retry // what the queue does after a failure
	errors          errorPolicy
}

// decide returns the attempt's last request, without a result, and the call's error.
func (e workEnd) decide() (status.RunRequest, error) {
	switch {
	case e.err == nil:
		return status.RunRequest{Op: runop.End, State: status.RunCompleted}, nil
	case e.isCancelled():
		return e.cancellation(), ErrRunCancelled
	case e.halted == errWaiting:
		return e.release(), errWaiting
	}
	return e.failure(), e.err
}

func (e workEnd) isCancelled() bool {
	return e.cancelRequested || e.halted == ErrRunCancelled || errors.Is(e.err, ErrRunCancelled)
}

// hasOwnError reports whether the work's error says more than that it was cancelled or waits.
func (e workEnd) hasOwnError() bool {
	if e.err == nil || errors.Is(e.err, errWaiting) {
		return false
	}
	return !e.isCancelled() || !onlyCancellation(e.err)
}

func (e workEnd) release() status.RunRequest {
	return status.RunRequest{Op: runop.Release, WithParent: e.isStep}
}

func (e workEnd) cancellation() status.RunRequest {
	request := status.RunRequest{Op: runop.End, State: status.RunCancelled}
	if e.hasOwnError() && !e.retry.Postponed {
		return e.errors.withError(request, e.err)
	}
	return request
}

func (e workEnd) failure() status.RunRequest {
	mayContinue := e.retry.Follows || !e.hasQueue || e.isStep
	request := e.release()
	request.RetryIn = durationOrNone(max(e.retry.After, 0))
	switch {
	case e.retry.Postponed, e.isShutdown && mayContinue:
		request.KeepTimeout = !e.hasQueue // nothing says that a worker will come
		return request
	case !e.retry.Follows:
		request = status.RunRequest{Op: runop.End, State: status.RunFailed}
	}
	return e.errors.withError(request, e.err)
}

// outcomeOf takes an attempt's error and its jobclaim.Claim.Dismissal.
func outcomeOf(err, dismissal error) Outcome {
	switch {
	case err == errWaiting:
		return JobWaiting
	case err == ErrRunCancelled:
		return JobCancelled
	case err != nil:
		return ""
	case dismissal == jobclaim.ErrCompleted:
		return JobSkipped
	}
	return JobCompleted
}
