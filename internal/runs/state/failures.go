package state

import (
	"cmp"
	"encoding/json"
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
	return r.withFailure(failure, before.InternalError)
}

// withFailure adds a failed attempt, and drops the oldest one if there are too many.
func (r Record) withFailure(failure status.FailedAttempt, internalError json.RawMessage) Record {
	dropped := max(len(r.FailedAttempts)+1-maxFailedAttempts, 0)
	internalErrors := map[int]json.RawMessage{}
	for i, earlier := range r.FailedInternalErrors {
		if i >= dropped {
			internalErrors[i-dropped] = earlier
		}
	}
	r.FailedAttempts = append(slices.Clone(r.FailedAttempts[dropped:]), failure)
	if internalError != nil {
		internalErrors[len(r.FailedAttempts)-1] = internalError
	}
	r.FailedInternalErrors = internalErrors
	return r
}
