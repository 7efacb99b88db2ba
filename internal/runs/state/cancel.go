package state

import (
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// A worker that holds a run ends it after a cancel. If nobody holds it, the server does. The server
// reports cancelled only if no attempt has passed the point of no return.

func (r Record) isCancelled() bool { return r.CancelRequested || r.State == status.RunCancelled }

// isPastNoReturn stays true in the retries of a job, which repeat the commit.
func (r Record) isPastNoReturn() bool {
	if r.Job {
		return r.NoReturnAttempt != 0
	}
	return r.NoReturnAttempt == r.CurrentAttempt()
}

// isCancelable applies the point of no return to Cancelable, which stays the setting for later attempts.
func (r Record) isCancelable() bool { return r.Cancelable && !r.isPastNoReturn() }

// isCancelableIn reports whether a user may cancel the run. A step follows its parent, unless its own
// start says otherwise.
func (r Record) isCancelableIn(f Family) bool {
	return r.isCancelable() && (!f.Parent.NotCancelable || r.ExplicitlyCancelable)
}

// mayHaveCommitted reports whether an attempt has passed the point of no return, or may have in
// writes that were lost.
func (r Record) mayHaveCommitted(facts Facts) bool {
	return r.NoReturnAttempt != 0 || r.UnusedAttempt != 0 || r.LostWrites(facts.PowerCut) != ""
}

// awaitsRetry reports whether a worker may still come for an ended run. That includes a run which
// was started without queued when its job was enqueued, and has timed out there.
func (r Record) awaitsRetry() bool {
	usesAttempts := r.Attempt != 0 || r.QueueTimeout != ""
	timedOutUntouched := r.State == status.RunTimedOut && r.isUntouched()
	return r.Restartable() && (usesAttempts || timedOutUntouched)
}

// WorkerExpectedUntil returns until when a worker may come that the cancel of this ended run must
// stop. It is zero without a cancel, and if the worker has stopped for it.
func (r Record) WorkerExpectedUntil() time.Time {
	since := r.EndedAt
	wait := durationOr(r.QueueTimeout, 0)
	switch {
	case !r.State.Ended(), r.State == status.RunCompleted, !r.isCancelled():
		return time.Time{}
	case !r.CancelledAt.IsZero():
		since = r.CancelledAt
	case !r.QueuedAt.IsZero():
		wait = durationOr(r.QueueTimeout, durationOr(r.Timeout, defaultTimeout))
	case r.State == status.RunCancelled && !r.EndedWithoutWorker, r.Attempt == 0 && r.QueueTimeout == "":
		return time.Time{}
	}
	return latest(since, r.RetryAt).Add(wait)
}

func decideCancel(rec Record, user status.UserID, facts Facts) (*Event, error) {
	hasStepsToStop := rec.Restartable() && facts.OpenSteps > 0
	switch {
	case rec.CancelRequested && rec.CancelledBy == user:
		return nil, nil
	case rec.State.Ended() && !rec.awaitsRetry() && !hasStepsToStop:
		return nil, EndedError(rec.ID)
	case rec.isPastNoReturn():
		return nil, status.ErrRunNotCancelable.Withf("run %q cannot be cancelled: it has passed its point of no return", rec.ID)
	case !rec.Cancelable:
		return nil, status.ErrRunNotCancelable.Withf("run %q cannot be cancelled", rec.ID)
	case !rec.isCancelableIn(facts.Family):
		return nil, status.ErrRunNotCancelable.Withf("run %q cannot be cancelled: it is a step of %q, which cannot be cancelled",
			rec.ID, rec.Parent)
	case rec.CancelRequested:
		return nil, nil
	}
	return new(rec.cancelEvent(user, facts)), nil
}

// cancelEvent returns the event of an accepted cancel. Between two attempts it is also the end, unless
// the run has steps: one of them may be working, or may restart before the cancel is stored.
func (r Record) cancelEvent(user status.UserID, facts Facts) Event {
	if !r.State.Ended() || r.mayHaveCommitted(facts) || facts.hasSteps() {
		return Event{Kind: EventCancel, User: user}
	}
	return Event{Kind: EventEnded, State: status.RunCancelled, User: user, Error: r.Error, Result: r.Result}
}

// isReachedBy reports whether a cancel of the parent has yet to be applied to this step.
func (r Record) isReachedBy(p Parent) bool {
	return p.Cancelled && r.isCancelable() && !r.isCancelled()
}

func (r Record) inheritedCancel(facts Facts) Event {
	e := r.cancelEvent(facts.Parent.CancelledBy, facts)
	e.Inherited = true
	return e
}

// endWithoutWorker returns the end of an open, cancelled run that nobody works on.
func (r Record) endWithoutWorker() Event {
	if !r.mayHaveCommitted(Facts{}) { // a run that is still open has not been through a power cut
		return Event{Kind: EventEnded, State: status.RunCancelled, Error: r.Error, withoutWorker: true}
	}
	reason := "the run was cancelled, but an attempt that the server has lost may have committed its work"
	if r.NoReturnAttempt != 0 {
		reason = fmt.Sprintf(
			"the run was cancelled, but attempt %d had passed its point of no return and may have committed its work",
			r.NoReturnAttempt)
	}
	quoted, _ := strictjson.Encode(reason) // a string can always be encoded
	return Event{Kind: EventEnded, State: status.RunFailed, Error: quoted, withoutWorker: true}
}

// AwaitsSteps reports whether the run was cancelled between two attempts, and becomes cancelled once
// none of its steps is open. powerCut is as in Facts.
func (r Record) AwaitsSteps(powerCut time.Time) bool {
	if r.CancelledAt.IsZero() || r.State == status.RunCancelled || r.State == status.RunCompleted {
		return false
	}
	return !r.mayHaveCommitted(Facts{PowerCut: powerCut})
}

// FollowUp returns the event that a run needs without a request, for Record.After, or nil. It is one of:
//   - the cancel of its parent;
//   - its end, after a cancel that found no worker or after its parent's end;
//   - the effect of Facts.Written.
//
// Apply all of them before and after each Decide, and after a change of the run's parent or steps.
func (r Record) FollowUp(facts Facts) *Event {
	switch {
	case facts.OpenSteps == 0 && r.AwaitsSteps(facts.PowerCut):
		return &Event{Kind: EventEnded, State: status.RunCancelled, Error: r.Error, Result: r.Result}
	case r.Rev == 0 || r.State.Ended():
	case facts.Written && r.Queued:
		return r.rejoinEvent(facts.Family)
	case r.isReachedBy(facts.Parent):
		return new(r.inheritedCancel(facts))
	case r.CancelRequested && r.Queued && facts.OpenSteps == 0:
		return new(r.endWithoutWorker())
	case r.isLeftByParent(facts.Parent):
		return r.leftByParentEvent()
	}
	return nil
}

// skipped returns the record after a start that must skip its job. If that start is the first
// worker of a run that was started when its job was enqueued, nobody else will end the run.
func (r Record) skipped(req status.RunRequest, facts Facts) Record {
	givesFirstAttempt := r.Attempt == 0 && req.Attempt != 0
	claimsCurrentAttempt := req.Worker != "" && req.Attempt == r.Attempt
	isFirstWorker := r.Worker == "" && (givesFirstAttempt || claimsCurrentAttempt)
	if !isFirstWorker || r.Queued || r.isRejoined() || facts.OpenSteps > 0 {
		return r
	}
	switch {
	case !r.State.Ended():
		return r.After(r.endWithoutWorker(), facts.Now)
	case r.State == status.RunTimedOut && r.Attempt == 0 && !r.mayHaveCommitted(facts):
		return r.After(Event{Kind: EventEnded, State: status.RunCancelled}, facts.Now)
	}
	return r
}

// passNoReturn applies an update. Of it and a cancel, the one that is stored first succeeds.
func (r Record) passNoReturn(facts Facts) (Record, error) {
	switch {
	case r.isCancelled():
		return r, status.ErrRunCancelRequested.Withf("run %q was cancelled before its point of no return: do not commit the work",
			r.ID)
	case r.State.Ended():
		return r, EndedError(r.ID)
	case r.isPastNoReturn():
		return r, nil
	}
	r.NoReturnAttempt = r.CurrentAttempt()
	return r.updated(facts), nil
}
