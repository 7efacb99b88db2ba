package state

import (
	"hash/crc32"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// A start with "job" leaves to the server what a worker otherwise chooses with attempt and resume.
// These rules are opt-in, because programs that use the lower calls rely on the others. See ADR 0045.

// maxHeldWait bounds the wait of a second delivery, because the first worker may release the run
// long before its timeout.
const maxHeldWait = 10 * time.Second

// maxFormerWorkers is how many deliveries may overtake a duplicate of a start.
const maxFormerWorkers = 16

// startJob applies a job's start to a run that exists. With the number of an attempt, it comes from a
// worker that has begun its work, and wants to go on.
func (r Record) startJob(req status.RunRequest, facts Facts) (Record, error) {
	isHolder := req.Worker == r.Worker
	isNew := req.Attempt == status.NextAttempt
	switch {
	case isHolder && r.acceptsLateReport(facts) && r.CancelledAt.IsZero():
		return r.restart(r.sameAttempt(), keepAll, facts)
	case isHolder && (!r.State.Ended() || !r.Restartable()):
		return r, nil
	case isNew && slices.Contains(r.FormerWorkers, workerHash(req.Worker)):
		return r, status.ErrWrongAttempt.Withf("this worker has left run %q: give each delivery a new random token", r.ID)
	case r.hasLiveWorker(facts):
		return r, runop.HeldError(r.ID, min(facts.TimeoutIn, maxHeldWait))
	case r.CancelRequested && r.State == status.RunTimedOut && r.CancelledAt.IsZero():
		return r.leftAfterCancel(facts), nil
	case !r.Restartable():
		return r.skipped(req, facts), nil
	case r.isReachedBy(facts.Parent):
		return r.After(r.inheritedCancel(facts), facts.Now), nil
	case !isHolder && isNew, !r.isResumable(facts) && (isHolder || req.Attempt >= r.CurrentAttempt()):
		return r.nextJobAttempt(req, facts)
	case isHolder:
		return r, EndedError(r.ID)
	}
	return r, status.ErrWrongAttempt.Withf(
		`this worker does not hold attempt %d of run %q: stop the work; a new delivery starts with "attempt":"next"`,
		req.Attempt, r.ID)
}

// withFormerWorker records a token that no longer holds the run. Its worker may have repeated the
// start, and that duplicate must not begin an attempt that nobody works on.
func (r Record) withFormerWorker(token string) Record {
	kept := r.FormerWorkers[max(len(r.FormerWorkers)+1-maxFormerWorkers, 0):]
	r.FormerWorkers = append(slices.Clone(kept), workerHash(token))
	return r
}

func workerHash(token string) uint32 { return crc32.ChecksumIEEE([]byte(token)) }

// hasLiveWorker reports whether a worker holds the run, and was heard within the timeout. An
// application may also have started the run without queued, when it enqueued the job.
func (r Record) hasLiveWorker(facts Facts) bool {
	if r.State.Ended() || r.Queued {
		return false
	}
	isTaken := r.Attempt != 0 || r.QueueTimeout != "" || facts.HasOutput || !r.isUntouched()
	return isTaken && (r.needsWorker() || facts.TimeoutIn >= 0)
}

// nextJobAttempt gives the run to a new delivery, with as much of the earlier attempts as is of use.
func (r Record) nextJobAttempt(req status.RunRequest, facts Facts) (Record, error) {
	if r.awaitsFirstWorker() && r.isResumable(facts) {
		return r.startAttempt(req, facts)
	}
	r = r.withUnusedAttempt(facts)
	leftWithoutRelease := r.Attempt != 0 && r.QueuedAt.IsZero()
	reportedError := r.Error != nil && !r.Interrupted
	hasFailed := leftWithoutRelease || reportedError
	if hasFailed && req.Attempt == status.NextAttempt {
		r.Retries++
	}
	req.Attempt = r.followingAttempt()
	req.Resume = (req.Resume || r.ResumesNext) && r.isResumable(facts)
	switch {
	case r.Interrupted || r.LostWrites(facts.PowerCut) != "":
		return r.restart(req, keepNothing, facts)
	case !r.isResumable(facts), hasFailed && !req.Resume:
		return r.restart(req, keepQuestions, facts)
	}
	return r.restart(req, keepAll, facts)
}

// sameAttempt returns the start that reopens a job's current attempt.
func (r Record) sameAttempt() status.RunRequest {
	return status.RunRequest{Job: true, Attempt: r.Attempt, Worker: r.Worker, Resume: r.Resumed != nil && *r.Resumed}
}

// isTimedOutJob reports whether the run is a job whose worker has been silent, and may still report.
func (r Record) isTimedOutJob() bool {
	return r.Job && r.State == status.RunTimedOut && r.Worker != ""
}

func (r Record) acceptsLateReport(facts Facts) bool { return r.isTimedOutJob() && r.isResumable(facts) }

// leftAfterCancel returns the record of a run that has timed out after a cancel, and that no worker
// will end. FollowUp then treats the cancel as one between two attempts.
func (r Record) leftAfterCancel(facts Facts) Record {
	r.CancelledAt = facts.Now.UTC()
	return r.updated(facts)
}

// unknownOutcome is the result of a failed job whose work may have finished, and so cannot count as cancelled.
const unknownOutcome = `{"outcome_unknown":true}`

// jobEnd corrects the end that a job's worker requests. It may know neither of a recent cancel, nor of
// a commit that a restore has lost.
func (r Record) jobEnd(req status.RunRequest, facts Facts) status.RunRequest {
	switch {
	case req.State == status.RunCompleted:
	case r.mayHaveCommitted(facts):
		if req.State == status.RunCancelled && req.Error == nil {
			req.Error = r.endWithoutWorker().Error
		}
		req.State = status.RunFailed
	case req.State == status.RunFailed && sameJSON(req.Result, []byte(unknownOutcome)):
	case r.CancelRequested && r.CancelledAt.IsZero():
		req.State = status.RunCancelled
	}
	return req
}

// isLeftByParent reports whether the run is a step that waits for an attempt of its parent, and none
// is expected.
func (r Record) isLeftByParent(p Parent) bool {
	return r.WithParent && r.Queued && (p.State == status.RunCompleted || p.State == status.RunFailed)
}

func (r Record) leftByParentEvent() *Event {
	e := &Event{Kind: EventEnded, State: status.RunFailed, Error: r.Error}
	if e.Error == nil {
		e.Error = []byte(`"the job ended before this step had finished"`)
	}
	return e
}
