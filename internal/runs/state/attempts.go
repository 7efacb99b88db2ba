package state

import "github.com/statuswire/statuswire/status"

// A run has one current attempt, and only that attempt's worker may write. A start with a higher
// attempt is an event, which first drains the statuses of the previous one. See ADR 0035.

// CheckAttempt returns an error unless a worker's attempt, which is 0 if missing, is the current one.
func CheckAttempt(run status.Run, attempt status.Attempt) *status.Error {
	switch current := max(run.Attempt, 1); {
	case max(attempt, 1) == current:
		return nil
	case attempt == 0:
		return status.ErrWrongAttempt.Withf(
			`run %q is at attempt %d, and this has no "attempt": only the current attempt may write`,
			run.ID, current)
	case attempt < current:
		return status.ErrWrongAttempt.Withf("attempt %d of run %q has replaced attempt %d: stop the work", current, run.ID, attempt)
	}
	return status.ErrWrongAttempt.Withf("attempt %d of run %q has not started: start it first", attempt, run.ID)
}

// CheckStatusAttempt is CheckAttempt for a status. In a run that was started without an attempt,
// the field is the publisher's own data.
func (r Record) CheckStatusAttempt(fields status.RunFields) *status.Error {
	if r.Attempt == 0 {
		return nil
	}
	var attempt status.Attempt
	if raw := fields.Raw("attempt"); raw != nil && (attempt.UnmarshalJSON(raw) != nil || attempt < 0) {
		return status.ErrBadRequest.Withf("attempt is %s: use the number that the start returned", status.Quote(string(raw)))
	}
	return CheckAttempt(r.Run, attempt)
}

// Restartable reports whether a higher attempt would restart the run.
func (r Record) Restartable() bool {
	return r.State != status.RunCompleted && r.State != status.RunCancelled && !r.CancelRequested
}
