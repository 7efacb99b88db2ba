package state

import "github.com/statuswire/statuswire/status"

// end applies an end request.
func (r Record) end(req Request, facts Facts) (Record, error) {
	if r.Job && req.Role == RoleService {
		req.RunRequest = r.jobEnd(req.RunRequest, facts)
	}
	switch {
	case r.hasEndedWith(req.RunRequest):
		return r, nil
	case r.acceptsLateEnd(req.State):
		return r.withLateReport(req.RunRequest, facts), nil
	case r.acceptsLateReport(facts) && req.Role == RoleService:
		r.EndedAt = facts.Now.UTC()
		return r.endedBy(req.RunRequest, reloadRevGap, facts), nil
	case r.State.Ended():
		return r, EndedError(r.ID)
	case req.State == status.RunCancelled && req.Role == RoleOperator && r.NoReturnAttempt != 0: // only a worker knows
		return r, status.ErrRunNotCancelable.Withf(
			"run %q has passed its point of no return, and its work may be committed: end it as failed",
			r.ID)
	}
	return r.endedBy(req.RunRequest, 1, facts), nil
}

func (r Record) endedBy(req status.RunRequest, revGap uint64, facts Facts) Record {
	r = r.withErrorOf(req)
	r.TypedResult = req.TypedResult
	e := Event{Kind: EventEnded, Rev: r.Rev + revGap, State: req.State, Error: req.Error, Result: req.Result}
	e.HasTypedResult = req.TypedResult != nil
	return r.After(e, facts.Now)
}

// hasEndedWith reports whether the request repeats the attempt's end. A cancel may have turned a
// failure into cancelled since.
func (r Record) hasEndedWith(req status.RunRequest) bool {
	cancelledAfterFailure := req.State == status.RunFailed && r.State == status.RunCancelled && !r.CancelledAt.IsZero()
	sameState := req.State == r.State || cancelledAfterFailure
	return sameState && r.hasErrorOf(req) && sameJSON(req.Result, r.Result)
}

// acceptsLateEnd reports whether an end succeeds although the server has ended the run first.
// Programs may end every cancelled run themselves. Those that use the queue, steps or the
// point of no return rely on an error to learn that their job is not completed.
func (r Record) acceptsLateEnd(requested status.RunState) bool {
	reliesOnError := r.QueueTimeout != "" || r.Parent != "" || r.NoReturnAttempt != 0
	return r.EndedWithoutWorker && !(reliesOnError && requested == status.RunCompleted)
}

// withLateReport adds the error and the result that the record lacks. The state stays, because
// viewers and webhook receivers have acted on it.
func (r Record) withLateReport(req status.RunRequest, facts Facts) Record {
	addsError := r.Error == nil && req.Error != nil
	addsResult := r.Result == nil && req.Result != nil
	if addsError {
		r = r.withErrorOf(req)
	}
	if addsResult {
		r.Result = req.Result
	}
	if addsError || addsResult {
		return r.updated(facts)
	}
	return r
}
