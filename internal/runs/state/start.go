package state

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/statuswire/statuswire/status"
)

const defaultTimeout = 5 * time.Minute

// start returns the record of a new run.
func start(req Request, facts Facts) (Record, error) {
	if req.IfExists {
		return Record{}, status.ErrRunNotFound.Withf("run %q is not found: it has expired, was deleted or never started", req.Run)
	}
	if err := checkNewStep(req.RunRequest, facts.Parent); err != nil {
		return Record{}, err
	}
	r := Record{Run: status.Run{
		ID:           req.Run,
		Conversation: req.Conversation,
		Timeout:      defaultTimeout.String(),
		Cancelable:   true,
		Attempt:      req.Attempt,
		StartedAt:    facts.Now.UTC(),
		Parent:       req.Parent,
	}}
	r = r.withSettings(req.RunRequest).held(facts)
	if req.Attempt == status.NextAttempt {
		r.Attempt = 1
	}
	r.Origin = fromWorker
	if req.Queued {
		r.Origin = fromQueue
		r = r.inQueue(facts.Now)
	}
	return r.After(r.settingsEvent(EventStarted, 1, facts.Family), facts.Now), nil
}

// startAgain applies a start request to a run that exists.
func (r Record) startAgain(req status.RunRequest, facts Facts) (Record, error) {
	switch err := r.checkSameParent(req); {
	case err != nil:
		return r, err
	case req.Queued && r.State.Ended() && !r.Restartable() && !facts.hasSteps(): // nothing is left to decide
		return r, nil
	case req.Queued: // the worker can be faster than the request that enqueued it
		r.Origin = fromQueue
		return r.join(req, facts), nil
	case req.Job:
		return r.startJob(req, facts)
	case !r.Restartable():
		return r.skipped(req, facts), nil
	case r.isReachedBy(facts.Parent):
		return r.After(r.inheritedCancel(facts), facts.Now), nil
	}
	return r.startAttempt(req, facts)
}

// startAttempt takes, joins or restarts a run that still needs work.
func (r Record) startAttempt(req status.RunRequest, facts Facts) (Record, error) {
	r = r.withUnusedAttempt(facts)
	current := r.CurrentAttempt()
	isRetry := req.Worker != "" && req.Worker == r.Worker
	if req.Attempt == status.NextAttempt {
		isFirstWorker := r.awaitsFirstWorker() && r.isResumable(facts)
		req.Attempt = current
		if !isRetry && !isFirstWorker {
			req.Attempt = r.followingAttempt()
		}
	}
	switch {
	case req.Attempt > current && req.Resume:
		return r.restart(req, keepAll, facts)
	case req.Attempt > current:
		return r.restart(req, keepNothing, facts)
	case max(req.Attempt, 1) < current:
		return r, CheckAttempt(r.Run, req.Attempt)
	case r.Queued, r.isRejoined():
		return r.take(req, facts), nil
	case r.timedOutInQueue(req) && r.isResumable(facts):
		return r.restart(r.keepingMetadata(req), keepAll, facts) // as if the worker had joined in time
	case r.State.Ended() && req.Attempt != 0: // a worker would take the ended run as a reason to skip the job
		return r, status.ErrRunEnded.Withf("attempt %d of run %q has ended as %s: start a higher attempt", current, r.ID, r.State)
	case isRetry:
		return r, nil
	case req.Worker != "" && r.Worker != "":
		return r, attemptTakenError(r)
	}
	return r.join(req, facts), nil
}

// timedOutInQueue reports whether a start of the current attempt comes from its first worker, after
// the run has timed out. If the start claims nothing, only the lack of any work shows that.
func (r Record) timedOutInQueue(req status.RunRequest) bool {
	if r.State != status.RunTimedOut || r.Released {
		return false
	}
	if r.isVacant() {
		return true
	}
	return r.Worker == "" && req.Attempt != 0 && (r.isClaim(req) || r.isUntouched())
}

func (r Record) isUntouched() bool {
	return r.ChunkBytes == 0 && r.Progress == nil && len(r.Questions) == 0
}

// kept is what a restart keeps of the earlier attempts.
type kept int

const (
	keepNothing kept = iota
	keepQuestions
	keepAll // the text and the progress too
)

// restart begins the request's attempt.
func (r Record) restart(req status.RunRequest, keep kept, facts Facts) (Record, error) {
	switch {
	case req.Attempt > math.MaxInt32:
		return r, status.ErrRunLimit.Withf("run %q has no next attempt", r.ID)
	case keep == keepNothing:
		r = r.withoutQuestions(slices.Collect(maps.Keys(r.Questions))...)
	case keep == keepAll && !r.isResumable(facts):
		return r, notResumableError(r.ID)
	}
	revGap := uint64(reloadRevGap)
	if r.LostWrites(facts.PowerCut) != "" && !r.Interrupted {
		revGap = interruptRevGap
	}
	r = r.withSettings(req)
	r.Attempt = max(r.Attempt, req.Attempt)
	r.EndedAt = time.Time{}
	r = r.withoutError()
	r.Result = nil
	r.Restored = false
	r.Evicted = false
	r.KeepFor = 0
	r.KeptAt = facts.Now.UTC()
	r = r.held(facts)
	e := r.settingsEvent(EventRestarted, revGap, facts.Family)
	e.Resume = keep == keepAll
	return r.After(e, facts.Now), nil
}
