package jobclaim

import (
	"context"
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// undeliveredError is the error of a run that has none of its own.
const undeliveredError = `"the queue will not deliver the job again"`

var errNotReleased = apiclient.Transient(errors.New("the run's release is not stored yet"))

// FailUndelivered ends a queued run for which no worker will come. attempt is the one that the last
// delivery has made, or 0 if it made none. A run that has gone on since, or that waits for an answer,
// stays as it is. An error means that a later call may succeed.
func FailUndelivered(ctx context.Context, client apiclient.Client, id string, attempt status.Attempt) error {
	run, err := client.Do(ctx, apiclient.GetState(id))
	switch {
	case err != nil, run.State.Ended():
	case run.Attempt == attempt && !run.Queued:
		err = errNotReleased
	case awaitsDelivery(run, attempt):
		request := status.RunRequest{Op: runop.End, State: status.RunFailed, Error: run.Error}
		if run.UserError != nil {
			request.Error = run.UserError
			request.InternalError = run.Error
		}
		if request.Error == nil {
			request.Error = []byte(undeliveredError)
		}
		_, err = apiclient.Worker{Client: client, Run: id, Attempt: run.Attempt}.Do(ctx, request)
	}
	if !apiclient.Temporary(err) { // the run is gone, or another worker was faster
		return nil
	}
	return err
}

// awaitsDelivery reports whether the run depends on the message whose last delivery made the attempt.
func awaitsDelivery(run status.Run, attempt status.Attempt) bool {
	hasWaitingStep := run.Children != nil && run.Children.Waiting > 0
	if !run.Queued || run.State == status.RunWaiting || hasWaitingStep {
		return false
	}
	if attempt == 0 {
		return !run.RetryAt.After(time.Now()) // otherwise it expects a second message of the job
	}
	return run.Attempt == attempt
}
