// Package adapter tells Statuswire's job call what River does with a worker's error.
package adapter

import (
	"context"
	"errors"
	"time"

	"github.com/riverqueue/river"
	"github.com/riverqueue/river/rivertype"

	"github.com/statuswire/statuswire/broadcaster"
)

// retryPolicy must match the client's RetryPolicy. It only affects the time that users see.
var retryPolicy river.DefaultClientRetryPolicy

// River returns the adapter for one call of a worker's Work, whose context is ctx. Stop the client
// with SoftStopTimeout or StopAndCancel, because River otherwise counts a shutdown as a failure.
func River(ctx context.Context, job *rivertype.JobRow) broadcaster.Queue {
	return broadcaster.Queue{EnqueuedAt: enqueuedAt(job), Postpone: river.JobSnooze, Retry: func(err error) broadcaster.Retry {
		switch snooze, snoozed := errors.AsType[*river.JobSnoozeError](err); {
		case errors.Is(err, &river.JobCancelError{}), errors.Is(context.Cause(ctx), river.ErrJobCancelledRemotely):
			return broadcaster.Retry{}
		case snoozed:
			return broadcaster.Retry{Postponed: true, After: snooze.Duration}
		case ctx.Err() == context.Canceled && (errors.Is(err, context.Canceled) || errors.Is(err, context.Cause(ctx))):
			return broadcaster.Retry{Postponed: true} // a shutdown
		}
		// An error, a timeout or a panic.
		return broadcaster.Retry{Follows: job.Attempt < job.MaxAttempts, After: time.Until(retryPolicy.NextRetry(job))}
	}}
}

// enqueuedAt goes by two times of the database, whose clock may differ from this machine's.
func enqueuedAt(job *rivertype.JobRow) time.Time {
	if job.AttemptedAt == nil {
		return job.CreatedAt
	}
	return time.Now().Add(job.CreatedAt.Sub(*job.AttemptedAt))
}
