package state

import (
	"math"
	"time"

	"github.com/statuswire/statuswire/status"
)

const defaultTimeout = 5 * time.Minute

// start returns the record of a new run.
func start(req Request, now time.Time) (Record, error) {
	if req.IfExists {
		return Record{}, status.ErrRunNotFound.Withf("run %q is not found: it has expired, was deleted or never started", req.Run)
	}
	r := Record{Run: status.Run{
		ID: req.Run, Conversation: req.Conversation, Timeout: defaultTimeout.String(), Cancelable: true, Attempt: req.Attempt, StartedAt: now.UTC(),
	}}.withSettings(req.RunRequest)
	if req.Attempt == status.NextAttempt {
		r.Attempt = 1
	}
	return r.After(r.settingsEvent(EventStarted, 1), now), nil
}

// startAgain applies a start request to a run that exists.
func (r Record) startAgain(req status.RunRequest, facts Facts) (Record, error) {
	if !r.Restartable() {
		return r, nil
	}
	if r.State.Ended() && r.LostWrites(facts.PowerCut) != "" {
		r.UnusedAttempt = r.unusedAttempt(facts.Now)
	}
	current, isRetry := r.CurrentAttempt(), req.Worker != "" && req.Worker == r.Worker
	if req.Attempt == status.NextAttempt {
		if req.Attempt = current; !isRetry {
			req.Attempt = max(current+1, r.UnusedAttempt)
		}
	}
	switch {
	case req.Attempt > current:
		return r.restart(req, req.Resume, facts)
	case max(req.Attempt, 1) < current:
		return r, CheckAttempt(r.Run, req.Attempt)
	case r.timedOutInQueue(req) && r.isResumable(facts):
		return r.restart(req, true, facts) // as if the worker had joined in time
	case r.State.Ended() && req.Attempt != 0: // a worker would take the ended run as a reason to skip the job
		return r, status.ErrRunEnded.Withf("attempt %d of run %q has ended as %s: start a higher attempt", current, r.ID, r.State)
	case isRetry, r.State.Ended():
		return r, nil
	case req.Worker != "" && r.Worker != "":
		return r, status.ErrAttemptTaken.Withf("another worker has started attempt %d of run %q: stop, or start a higher attempt", req.Attempt, r.ID)
	}
	next := r.joined(req)
	if next.hasSettingsOf(r) {
		return next, nil
	}
	return next.After(next.settingsEvent(EventUpdated, reloadRevGap), facts.Now), nil
}

// timedOutInQueue reports whether a start of the current attempt comes from its first worker, after
// the run has timed out. If the start claims nothing, only the lack of any work shows that.
func (r Record) timedOutInQueue(req status.RunRequest) bool {
	untouched := r.ChunkBytes == 0 && r.Progress == nil && len(r.Questions) == 0
	return r.State == status.RunTimedOut && r.Worker == "" && req.Attempt != 0 && (r.isClaim(req) || untouched)
}

// restart begins the request's attempt, and keeps the text and the questions if keep is set.
func (r Record) restart(req status.RunRequest, keep bool, facts Facts) (Record, error) {
	switch {
	case req.Attempt > math.MaxInt32:
		return r, status.ErrRunLimit.Withf("run %q has no next attempt", r.ID)
	case !keep:
		r = r.withoutQuestions()
	case !r.isResumable(facts):
		return r, NotResumableError(r.ID)
	}
	revGap := uint64(reloadRevGap)
	if r.LostWrites(facts.PowerCut) != "" && !r.Interrupted {
		revGap = interruptRevGap
	}
	r = r.withSettings(req)
	r.Attempt, r.EndedAt, r.Error, r.Result = req.Attempt, time.Time{}, nil, nil
	r.Restored, r.Evicted, r.KeepFor, r.KeptAt = false, false, 0, facts.Now.UTC()
	e := r.settingsEvent(EventRestarted, revGap)
	e.Resume = keep
	return r.After(e, facts.Now), nil
}
