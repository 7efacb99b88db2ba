package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/statuswire/statuswire/status"
)

const defaultQueueTimeout = 24 * time.Hour

// Origin says how a run came to its workers.
type Origin string

const (
	fromQueue  Origin = "queue"  // the application queued it, before or after its first worker started
	fromWorker Origin = "worker" // it was only started
)

// origin falls back on the queue timeout, which every release gives to a run that is created as queued.
func (r Record) origin() Origin {
	switch {
	case r.Origin != "":
		return r.Origin
	case r.QueueTimeout != "":
		return fromQueue
	}
	return fromWorker
}

// inQueue returns the record of a run that no worker holds from now on.
func (r Record) inQueue(now time.Time) Record {
	r.Origin = r.origin() // before the queue timeout is set
	r.Queued = true
	r.QueuedAt = now.UTC()
	r.Worker = ""
	r.QueueTimeout = cmp.Or(r.QueueTimeout, defaultQueueTimeout.String())
	return r
}

// held returns the record of a run that a start takes. If its parent's cancel reaches it, the worker
// will skip it, so it stays in the queue, where FollowUp ends it.
func (r Record) held(facts Facts) Record {
	if r.isReachedBy(facts.Parent) {
		return r.inQueue(facts.Now)
	}
	if !r.QueuedAt.IsZero() && !r.Released && r.TakenAt.IsZero() {
		r.TakenAt = facts.Now.UTC()
	}
	r.Queued = false
	r.QueuedAt = time.Time{}
	r.Released = false
	r = r.withoutError()
	r.RetryAt = time.Time{}
	r.ResumesNext = false
	r.WithParent = false
	return r
}

// isVacant reports whether the current attempt waits for a worker, or has timed out doing so.
func (r Record) isVacant() bool {
	return !r.QueuedAt.IsZero() && (r.Queued || r.State == status.RunTimedOut)
}

// awaitsFirstWorker reports whether the current attempt is vacant, and no worker has held it.
func (r Record) awaitsFirstWorker() bool { return r.isVacant() && !r.Released }

// take gives the current attempt of a queued run to a start.
func (r Record) take(req status.RunRequest, facts Facts) Record {
	r = r.withSettings(r.keepingMetadata(req)).held(facts)
	r.Attempt = max(r.Attempt, req.Attempt)
	return r.updated(facts)
}

func (r Record) release(req status.RunRequest, facts Facts) (Record, error) {
	switch {
	case r.State.Ended() && !r.acceptsLateReport(facts), r.Queued:
		return r, nil
	case req.Worker != "" && req.Worker != r.Worker: // a late retry, after another start has taken the run
		return r, attemptTakenError(r)
	case r.State.Ended() && r.CancelRequested:
		return r.withErrorOf(req).leftAfterCancel(facts), nil
	}
	next := r.inQueue(facts.Now).withErrorOf(req)
	next.Released = true
	next.RetryAt = time.Time{}
	next.ResumesNext = req.Resume
	next.WithParent = req.WithParent
	if req.RetryIn != "" {
		next.RetryAt = facts.Now.UTC().Add(min(durationOr(req.RetryIn, 0), maxWaitingTimeout))
	}
	if req.KeepTimeout { // programs that use no queue timeout rely on their timeout
		next.QueueTimeout = r.QueueTimeout
	}
	if !r.State.Ended() {
		return next.updated(facts), nil
	}
	next.EndedAt = time.Time{}
	next.KeepFor = 0
	e := next.settingsEvent(EventRestarted, reloadRevGap, facts.Family)
	e.Resume = true
	return next.After(e, facts.Now), nil
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// A worker that writes holds the run, so a process can continue a released attempt without a start.
// The write may also be a late one, or the application's. The run therefore returns to the queue when
// the writes stop. Only a start takes a job, or a late write would delay its next delivery.

func (r Record) mayBeRejoined() bool { return r.Released && r.Queued && !r.Job }

// isRejoined reports whether a write has taken the released run.
func (r Record) isRejoined() bool { return r.Released && !r.Queued && !r.State.Ended() }

// IsTakenByStatus reports whether a status shows that a worker continues the released run. Steps
// report on their parent. The application reports on a run that it has queued, or that waits for an answer.
func (r Record) IsTakenByStatus(isDelta bool, f Family) bool {
	if !r.mayBeRejoined() || f.OpenSteps > 0 {
		return false
	}
	applicationMayReport := r.origin() == fromQueue || r.State != status.RunRunning
	return isDelta || !applicationMayReport
}

// rejoinEvent returns the event with which a write takes the run, or nil unless it is released.
func (r Record) rejoinEvent(f Family) *Event {
	if !r.mayBeRejoined() {
		return nil
	}
	return r.queueEvent(false, f)
}

// returnsToQueue reports whether the silence of a worker that has rejoined queues the run again.
// Otherwise the run would time out in the queue just the same, or its question needs the worker.
func (r Record) returnsToQueue(f Family) bool {
	if r.State == status.RunWaiting {
		return r.isRejoined() && !r.needsWorker()
	}
	return r.isRejoined() && (r.QueueTimeout != "" || r.CancelRequested || f.OpenSteps > 0)
}

func (r Record) queueEvent(queued bool, f Family) *Event {
	e := r.settingsEvent(EventUpdated, reloadRevGap, f)
	e.Queued = queued
	e.setsQueued = true
	return &e
}
