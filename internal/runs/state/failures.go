package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

const maxFailedAttempts = 5

// keepingFailureOf returns the record with the failure that a start has just cleared, if there was one.
// A timeout is no failure if the attempt goes on after it, or if it had no worker.
func (r Record) keepingFailureOf(before Record, now time.Time) Record {
	clearsError := before.Error != nil && r.Error == nil
	lostWorker := before.State == status.RunTimedOut && before.QueuedAt.IsZero()
	hasFailed := before.State == status.RunFailed || lostWorker
	retriesFailure := hasFailed && r.CurrentAttempt() > before.CurrentAttempt()
	if !clearsError && !retriesFailure {
		return r
	}
	failure := status.FailedAttempt{
		Number: runop.ShownAttempt(before.Run),
		State:  status.RunFailed,
		Error:  before.Error,
		At:     cmp.Or(before.EndedAt, before.QueuedAt, now.UTC()),
	}
	if lostWorker {
		failure.State = status.RunTimedOut
	}
	kept := r.FailedAttempts[max(len(r.FailedAttempts)+1-maxFailedAttempts, 0):]
	r.FailedAttempts = append(slices.Clone(kept), failure)
	return r
}
