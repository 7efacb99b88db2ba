package runs

import (
	"math"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// This file has the changes that no request asks for: timeouts, what follows from a change of a
// parent or a step, and the failure of a run that lacks some of its text.

const (
	// checksPerTick keeps a tick short when many runs are due together.
	checksPerTick = 5000
	// maxCheckInterval bounds the effect of a wall clock that drifts.
	maxCheckInterval = time.Hour
	// Each queue of background writes has maintenanceSlots, so that a request waits behind few of them.
	// They mostly wait for commits, which they share.
	maintenanceSlots = 32
	// maintenanceSlotsPerKey leaves some of them to the other jobs or conversations.
	maintenanceSlotsPerKey = 24
	// timeoutsPerSecond leaves CPU time for requests while many runs time out. timeoutBurst may come at once.
	timeoutsPerSecond = 1500
	timeoutBurst      = 100
)

func newMaintenanceQueue[K comparable]() *fairqueue.Queue[K] {
	return fairqueue.New[K](fairqueue.Limits{
		Slots:           maintenanceSlots,
		SlotsPerUser:    maintenanceSlotsPerKey,
		Requests:        math.MaxInt,
		RequestsPerUser: math.MaxInt,
	})
}

// checkTimeoutsLocked checks the runs whose planned time has passed. It releases the lock in between.
func (w *writer) checkTimeoutsLocked() {
	for range checksPerTick {
		r := w.table.checks.takeBefore(w.table.clock.TickedAt)
		if r == nil {
			return
		}
		w.checkRunLocked(r.Entry)
		w.table.yieldLocked()
	}
}

// checkRunLocked schedules maintenance if a run needs an event. e may be nil. After recovery,
// checkTimeoutsLocked does that.
func (w *writer) checkRunLocked(e *catalog.Entry) {
	r := w.table.loaded[e]
	if r == nil || w.recovering() {
		return
	}
	event, isTimeout := w.planNextEventLocked(r)
	switch {
	case isTimeout:
		w.scheduleTimeoutLocked(r)
	case event != nil:
		w.scheduleMaintenanceLocked(r)
	}
}

// planNextEventLocked returns the event that the run needs without a request. If an open run needs none
// yet, it plans the run's next check and returns nil.
func (w *writer) planNextEventLocked(r *run) (e *state.Event, isTimeout bool) {
	clock := &w.table.clock
	facts := w.factsAtLocked(r, clock.TickedAt)
	if e = r.rec.FollowUp(facts); e != nil || r.State.Ended() {
		return e, false
	}
	e, left := clock.Due(&r.rec, r.timer, facts.Family)
	if e != nil {
		return e, true
	}
	if left < 0 && clock.Unconfirmed(&r.rec, r.timer) {
		w.table.unconfirmed[r] = struct{}{}
	}
	delay := min(max(left, 0), maxCheckInterval)
	w.table.checks.add(r, clock.TickedAt.Add(delay))
	return nil, false
}

// scheduleMaintenanceLocked calls maintain in the background. Jobs take turns, so that the steps of one
// do not delay the others.
func (w *writer) scheduleMaintenanceLocked(r *run) {
	if !r.maintenanceQueued {
		r.maintenanceQueued = true
		inTurn(w.maintenance, r.Job(), func() { w.maintain(r, false) })
	}
}

// scheduleTimeoutLocked is scheduleMaintenanceLocked for a timeout. Any number of them can be due
// together, so they have a queue of their own, in which conversations take turns.
func (w *writer) scheduleTimeoutLocked(r *run) {
	if !r.timeoutQueued {
		r.timeoutQueued = true
		inTurn(w.timeouts, r.Conversation, func() {
			_ = w.timeoutRate.Wait(w.ctx) // maintain checks the term
			w.maintain(r, true)
		})
	}
}

// inTurn starts a goroutine for the work once the key has a slot.
func inTurn[K comparable](q *fairqueue.Queue[K], key K, work func()) {
	q.Enter(key) // the number of runs is the only limit
	q.AcquireFunc(key, func() {
		go func() { // exits when the term ends, at the latest
			work()
			q.Release(key, 0)
			q.Leave(key)
		}()
	})
}

// maintain saves the run's text, and applies its interruption and the events that are due. A timeout counts
// as queued until it is stored, so that another check does not take a second slot for it.
func (w *writer) maintain(run *run, isTimeout bool) {
	if !w.awaitSpace() {
		return
	}
	run.writeMu.Lock()
	defer run.writeMu.Unlock()
	w.table.mu.Lock()
	run.maintenanceQueued = run.maintenanceQueued && isTimeout
	current := w.table.loaded[run.Entry] == run
	w.table.mu.Unlock()
	if !current {
		return
	}
	err := w.storage.saveAndCompact(run)
	if err == nil {
		err = w.failIfInterrupted(run)
	}
	if err == nil {
		err = w.storage.saveMissing(run)
	}
	for err == nil { // a failure has ended the term
		w.table.mu.Lock()
		e, _ := w.planNextEventLocked(run)
		if e == nil && isTimeout {
			run.timeoutQueued = false
		}
		w.table.archiveIfAbandonedLocked(run)
		w.table.mu.Unlock()
		if e == nil {
			return
		}
		err = w.commit(run, run.rec.After(*e, time.Now()), nil)
	}
}

// catchUp applies the follow-ups that still wait for maintain. A worker that knows of its parent's
// cancel must find it in the step too, or it reports the step as failed. The caller must hold r.writeMu.
func (w *writer) catchUp(r *run) error {
	w.table.mu.Lock()
	current := w.table.loaded[r.Entry] == r
	isDue := current && r.rec.FollowUp(w.factsAtLocked(r, time.Now())) != nil
	w.table.mu.Unlock()
	if !isDue {
		return nil
	}
	if err := w.failIfInterrupted(r); err != nil {
		return err
	}
	_, err := w.followUp(r, r.rec)
	return err
}

// failIfInterrupted ends an open run if interrupt was called, or if its text turns out to be
// damaged. It precedes every change of a recovered run. The caller must hold r.writeMu.
func (w *writer) failIfInterrupted(r *run) error {
	if r.rec.State.Ended() {
		return nil
	}
	if err := w.storage.ensureText(r); err != nil {
		return err
	}
	w.table.mu.Lock()
	reason := r.interruption
	deleted := r.Deleted
	w.table.mu.Unlock()
	if reason == "" || deleted {
		return nil
	}
	w.deps.Logger.Warn("ending a run as failed", "conversation", string(r.Conversation), "run", r.ID, "reason", reason)
	return w.commit(r, r.rec.Interrupt(reason, time.Now()), nil)
}

// useText is storage.ensureText for a caller that holds no lock. It fails the run if its text is damaged.
func (w *writer) useText(r *run) error {
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if err := w.storage.ensureText(r); err != nil {
		return err
	}
	return w.failIfInterrupted(r)
}

// recordLosses adds the losses of a run's current attempt to its missing deltas. After an error, the
// caller must keep them for the next owner.
func (w *writer) recordLosses(key journal.Key, losses ...loss) error {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	if w.ctx.Err() != nil { // returnLosses may have run
		return errUnavailable
	}
	e := w.table.catalog.Lookup(key.Conversation, key.Run)
	if e == nil || !e.HasStarted() || e.State.Ended() {
		return nil
	}
	r := w.table.loaded[e]
	for _, l := range losses {
		if l.ID != "" {
			l.Hash = text.HashID(string(r.appendScopedID(nil, l.Category, l.ID)))
		}
		isOfOtherAttempt := r.rec.Attempt != 0 && max(l.Attempt, 1) != r.rec.Attempt
		if isOfOtherAttempt || r.text.Has(l.Hash) {
			continue
		}
		if l.Unanswered { // the worker would continue after the gap
			r.interruptLocked(state.ReasonRejected + "the server was overloaded or unavailable")
			w.scheduleMaintenanceLocked(r)
			continue
		}
		added := r.missing.Add(&r.text, l.Hash)
		if added {
			w.scheduleMaintenanceLocked(r)
		}
	}
	return nil
}

// returnLosses queues the losses that no stored record has, after the term has ended. The next owner
// would otherwise let their runs complete with a hole.
func (w *writer) returnLosses() {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	for r := range w.table.open {
		if strings.HasPrefix(r.interruption, state.ReasonRejected) {
			w.losses.add(r.key(), loss{Attempt: r.rec.Attempt, Unanswered: true})
		}
		for id := range r.pruneMissingLocked() {
			if _, saved := r.savedMissing[id]; !saved {
				w.losses.add(r.key(), loss{Attempt: r.rec.Attempt, Hash: id})
			}
		}
	}
}

// failIfIncomplete ends a run that lacks a delta as failed, and returns an error that says so. The
// caller must hold r.writeMu.
func (w *writer) failIfIncomplete(r *run) error {
	if err := w.pipeline.drain(r); err != nil { // a retry may be in flight
		return err
	}
	key := r.key()
	if err := w.recordLosses(key, w.losses.peek(key, maxQueuedLosses)...); err != nil {
		return err
	}
	w.table.mu.Lock()
	missing := r.pruneMissingLocked()
	if len(missing) > 0 {
		r.interruptLocked(state.ReasonMissing)
	}
	reason := r.interruption
	w.table.mu.Unlock()
	if reason == "" {
		return nil
	}
	if err := w.failIfInterrupted(r); err != nil {
		return err
	}
	return status.ErrRunEnded.Withf("run %q has ended as failed: %s", r.ID, reason)
}
