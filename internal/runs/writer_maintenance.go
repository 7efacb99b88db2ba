package runs

import (
	"math"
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
	maintenanceSlots = 8
	// maintenanceSlotsPerKey leaves some of them to the other jobs or conversations.
	maintenanceSlotsPerKey = 6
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

// checkTimeouts checks the runs whose planned time has passed. The caller must hold table.mu, which is
// released in between.
func (w *writer) checkTimeouts() {
	for range checksPerTick {
		r := w.table.checks.takeBefore(w.table.clock.TickedAt)
		if r == nil {
			return
		}
		w.checkRun(r.Entry)
		w.table.yield()
	}
}

// checkRun schedules maintenance if a run needs an event. e may be nil. After recovery, checkTimeouts
// does that. The caller must hold table.mu.
func (w *writer) checkRun(e *catalog.Entry) {
	r := w.table.loaded[e]
	if r == nil || w.recovering() {
		return
	}
	event, isTimeout := w.planNextEvent(r)
	switch {
	case isTimeout:
		w.scheduleTimeout(r)
	case event != nil:
		w.scheduleMaintenance(r)
	}
}

// planNextEvent returns the event that the run needs without a request. If an open run needs none yet,
// it plans the run's next check and returns nil. The caller must hold table.mu.
func (w *writer) planNextEvent(r *run) (e *state.Event, isTimeout bool) {
	clock := &w.table.clock
	facts := w.factsAt(r, clock.TickedAt)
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

// scheduleMaintenance calls maintain in the background. Jobs take turns, so that the steps of one
// do not delay the others. The caller must hold table.mu.
func (w *writer) scheduleMaintenance(r *run) {
	if !r.maintenanceQueued {
		r.maintenanceQueued = true
		inTurn(w.maintenance, r.Job(), func() { w.maintain(r, &r.maintenanceQueued) })
	}
}

// scheduleTimeout is scheduleMaintenance for a timeout. Any number of them can be due together, so they
// have a queue of their own, in which conversations take turns.
func (w *writer) scheduleTimeout(r *run) {
	if !r.timeoutQueued {
		r.timeoutQueued = true
		inTurn(w.timeouts, r.Conversation, func() {
			_ = w.timeoutRate.Wait(w.ctx) // maintain checks the term
			w.maintain(r, &r.timeoutQueued)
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

// maintain saves the run's text, and applies its interruption and the events that are due. It first
// clears queued, which is the run's maintenanceQueued or timeoutQueued.
func (w *writer) maintain(run *run, queued *bool) {
	if w.ctx.Err() != nil {
		return
	}
	run.writeMu.Lock()
	defer run.writeMu.Unlock()
	w.table.mu.Lock()
	*queued = false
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
		e, _ := w.planNextEvent(run)
		w.table.archiveIfAbandoned(run)
		w.table.mu.Unlock()
		if e == nil {
			return
		}
		err = w.commit(run, run.rec.After(*e, time.Now()), nil)
	}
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

// recordLosses adds the losses of a run's current attempt to its missing deltas.
func (w *writer) recordLosses(key journal.Key, losses ...loss) {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	e := w.table.catalog.Lookup(key.Conversation, key.Run)
	if e == nil || e.State == "" || e.State.Ended() {
		return
	}
	r := w.table.loaded[e]
	for _, l := range losses {
		if l.ID != "" {
			l.Hash = text.HashID(r.scopedID(l.Category, l.ID))
		}
		isOfOtherAttempt := r.rec.Attempt != 0 && max(l.Attempt, 1) != r.rec.Attempt
		if isOfOtherAttempt || r.text.Has(l.Hash) {
			continue
		}
		if l.Unanswered { // the worker would continue after the gap
			r.interrupt(state.ReasonRejected + "the server was overloaded or unavailable")
			w.scheduleMaintenance(r)
			continue
		}
		added := r.missing.Add(&r.text, l.Hash)
		if added {
			w.scheduleMaintenance(r)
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
	w.recordLosses(key, w.losses.peek(key, maxQueuedLosses)...)
	w.table.mu.Lock()
	missing := r.pruneMissing()
	if len(missing) > 0 {
		r.interrupt(state.ReasonMissing)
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
