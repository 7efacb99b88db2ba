package runs

import (
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
)

// commit stores a record, and publishes its pending event if it has one. Once the record is stored,
// commit succeeds, because the next owner publishes the event if this one cannot. In that case
// the term has ended, and r.rec may still be the old record. The caller must hold r.writeMu.
func (w *writer) commit(r *run, next state.Record, authorize permit) error {
	if _, err := w.storage.save(r); err != nil { // may wait for an election, so authorize afterwards
		return err
	}
	if statusErr := authorize.check(); statusErr != nil {
		return statusErr
	}
	e := next.Pending
	generation := r.generation
	if e != nil && (e.Kind == state.EventEnded || e.Kind == state.EventRestarted) {
		if err := w.pipeline.closeAttempt(r); err != nil {
			return err
		}
		if e.Kind == state.EventEnded {
			next.KeepFor = w.opts.MaxAge
		} else if !e.Resume {
			w.storage.emptyText(r)
		}
	}
	if err := w.storage.writeRecord(r, &next, authorize); err != nil {
		return err
	}
	if e == nil {
		w.table.mu.Lock()
		defer w.table.mu.Unlock()
		r.rec = next
		return nil
	}
	w.deps.auditPending(&next)
	w.counts.count(*e)
	if err := w.publishPending(r, next); err != nil {
		w.fail(err)
	}
	if generation != r.generation {
		w.storage.purgeText(r, generation)
	}
	return nil
}

// publishPending makes the record current and publishes its pending event in one step, so that
// no reply is older than a delivered event. It then stores the record without the event.
func (w *writer) publishPending(r *run, rec state.Record) (err error) {
	var m *nats.Msg
	if rec.Pending != nil {
		if m, err = eventMessage(&rec); err == nil {
			err = w.deps.notify(w.ctx, &rec)
		}
		if err != nil {
			return err
		}
	}
	f := &pendingStatus{sent: time.Now(), begins: m != nil && rec.Pending.BeginsAttempt()}
	rec.Pending = nil
	rec.PendingKey = ""
	w.table.mu.Lock()
	w.setRecord(r, rec)
	if m != nil && w.ctx.Err() == nil {
		w.pipeline.send(r, f, m)
	}
	w.table.mu.Unlock()
	w.pipeline.flush()
	if err := w.pipeline.drain(r); err != nil {
		return err
	}
	w.table.mu.Lock()
	response := f.response
	w.table.mu.Unlock()
	if statusErr := journal.ParseAck(response).Error; m != nil && statusErr != nil {
		return statusErr
	}
	return w.storage.writeRecord(r, &rec, nil)
}

// setRecord replaces the run's record in memory. The caller must hold r.writeMu and table.mu.
func (w *writer) setRecord(r *run, rec state.Record) {
	before := r.State
	reopened := r.State.Ended() && !rec.State.Ended()
	restarted := rec.CurrentAttempt() != r.rec.CurrentAttempt() || reopened
	newTimeout := rec.Timeout != r.rec.Timeout || rec.Queued != r.rec.Queued
	wasCancelled := r.AsParent().Cancelled
	awaitedSteps := w.table.awaitsSteps(r.Entry)
	if restarted && (!rec.Job || rec.Attempt != r.rec.Attempt) { // a job that goes on still owes these deltas
		r.missing = nil
	}
	r.wakeReaders()
	r.rec = rec
	r.written = r.written && rec.Queued
	r.timer.SetTimeout(&r.rec)
	w.table.catalog.Update(r.Entry, &r.rec)
	if awaitedSteps && !w.table.awaitsSteps(r.Entry) {
		w.table.catalog.Unarchive(r.Entry)
	}
	if (r.State != before || restarted || newTimeout) && !w.recovering() { // after recovery, every run has a grace period
		w.table.restartTimeout(r, time.Now())
	}
	w.table.checkSoon(r.Entry)
	w.checkRun(r.Parent())
	hasNewEndState := r.State != before && r.State.Ended()
	if r.AsParent().Cancelled != wasCancelled || hasNewEndState {
		for _, step := range r.Steps() {
			w.checkRun(step)
		}
	}
	switch {
	case restarted:
		w.pipeline.replyToDeferred(r)
		r.closing = false
		r.interruption = ""
		if before.Ended() {
			r.seq = min(r.seq, w.table.lastSeq) // STATUS may have been re-created since the end
			w.table.open[r] = struct{}{}
		}
	case r.State.Ended() && !before.Ended():
		w.pipeline.replyToDeferred(r)
		delete(w.table.open, r)
		r.Preview = new(r.text.Preview(rec.Title))
		r.text.Close()
	}
}
