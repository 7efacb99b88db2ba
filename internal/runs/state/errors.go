package state

import "github.com/statuswire/statuswire/status"

// NotFoundError is the error for a run that does not exist.
func NotFoundError(id string) *status.Error {
	return status.ErrRunNotFound.Withf("run %q is not found", id)
}

// EndedError is the error for a write to a run that has ended.
func EndedError(id string) *status.Error { return status.ErrRunEnded.Withf("run %q has ended", id) }

// notResumableError is the error for resuming a run that may be incomplete.
func notResumableError(id string) *status.Error {
	return status.ErrRunEnded.Withf(
		"run %q cannot be resumed, because text or answers may be missing: start the attempt without resume",
		id)
}

func attemptTakenError(r Record) *status.Error {
	return status.ErrAttemptTaken.Withf("another worker has started attempt %d of run %q: stop, or start a higher attempt",
		r.CurrentAttempt(), r.ID)
}
