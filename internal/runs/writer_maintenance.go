package runs

import (
	"time"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// This file has the changes that no request asks for: timeouts, what follows from a change of a
// parent or a step, and the failure of a run that lacks some of its text.

// checkTimeouts checks all runs that can change by themselves, if a timeout may be due. The caller must hold table.mu.
func (w *writer) checkTimeouts() {
	if !w.table.clock.BeginScan() {
		return
	}
	for _, runs := range []map[*run]struct{}{w.table.open, w.table.awaitingSteps} {
		for r := range runs {
			if w.due(r) != nil {
				w.scheduleMaintenance(r)
			}
		}
	}
}

// checkRun schedules maintenance if a run needs an event. e may be nil. After recovery, the first
// checkTimeouts does that. The caller must hold table.mu.
func (w *writer) checkRun(e *catalog.Entry) {
	if r := w.table.loaded[e]; r != nil && !w.recovering() && w.due(r) != nil {
		w.scheduleMaintenance(r)
	}
}

// due returns the event that the run needs without a request, or nil. The caller must hold table.mu.
func (w *writer) due(r *run) *state.Event {
	facts := w.factsAt(r, w.table.clock.TickedAt)
	if e := r.rec.FollowUp(facts); e != nil {
		return e
	}
	return w.table.clock.Due(&r.rec, r.timer, facts.Family)
}

// scheduleMaintenance saves the run's text and applies its interruption and timeouts in the
// background. The caller must hold table.mu.
func (w *writer) scheduleMaintenance(r *run) {
	if r.maintenanceQueued {
		return
	}
	r.maintenanceQueued = true
	go func() {
		r.writeMu.Lock()
		defer r.writeMu.Unlock()
		w.table.mu.Lock()
		r.maintenanceQueued = false
		w.table.mu.Unlock()
		err := w.storage.saveAndCompact(r)
		if err == nil {
			err = w.failIfInterrupted(r)
		}
		if err == nil {
			err = w.storage.saveMissing(r)
		}
		for err == nil { // a failure has ended the term
			w.table.mu.Lock()
			e := w.due(r)
			w.table.mu.Unlock()
			if e == nil {
				return
			}
			err = w.commit(r, r.rec.After(*e, time.Now()), nil)
		}
	}()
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
	reason, deleted := r.interruption, r.Deleted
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
		switch {
		case r.rec.Attempt != 0 && max(l.Attempt, 1) != r.rec.Attempt, r.text.Has(l.Hash):
			continue
		case l.Unanswered: // the worker would continue after the gap
			r.interrupt(state.ReasonRejected + "the server was overloaded or unavailable")
		case !r.missing.Add(&r.text, l.Hash):
			continue
		}
		w.scheduleMaintenance(r)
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
	if len(r.stillMissing()) > 0 {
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
