package runs

import (
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
)

// commit stores a record, and publishes its pending event if it has one. Once the record is on disk,
// commit succeeds, because the next owner publishes the event if this one cannot. In that case
// the term has ended, and run.rec may still be the old record. The caller must hold run.writeMu.
func (w *writer) commit(run *run, next state.Record, authorize permit) error {
	if _, err := w.storage.save(run); err != nil { // may wait for an election, so authorize afterwards
		return err
	}
	if statusErr := authorize.check(); statusErr != nil {
		return statusErr
	}
	event := next.Pending
	generation := run.generation
	if event != nil && (event.Kind == state.EventEnded || event.Kind == state.EventRestarted) {
		if err := w.pipeline.closeAttempt(run); err != nil {
			return err
		}
		if event.Kind == state.EventEnded {
			next.KeepFor = w.opts.MaxAge
		} else if !event.Resume {
			if err := w.storage.emptyText(run, &next); err != nil {
				return err
			}
		}
	}
	if err := w.storage.commitRecord(run, &next, authorize); err != nil {
		return err
	}
	if event == nil {
		w.table.mu.Lock()
		defer w.table.mu.Unlock()
		run.rec = next
		return nil
	}
	w.deps.auditPending(&next)
	w.counts.count(*event)
	if err := w.publishPending(run, next); err != nil {
		w.fail(err)
	}
	if generation != run.generation {
		w.storage.removeText(run, generation)
	}
	return nil
}

// publishPending makes the record current and publishes its pending event in one step, so that
// no reply is older than a delivered event. It then stores the record without the event. That needs no
// commit: recovery finds the event in STATUS.
func (w *writer) publishPending(run *run, rec state.Record) (err error) {
	var msg *nats.Msg
	if rec.Pending != nil {
		if msg, err = eventMessage(&rec); err == nil {
			err = w.deps.notify(w.ctx, &rec)
		}
		if err != nil {
			return err
		}
	}
	pending := &pendingStatus{Delta: text.Delta{Category: "workflow"}, sent: time.Now()}
	pending.begins = msg != nil && rec.Pending.BeginsAttempt()
	rec.Pending = nil
	rec.PendingKey = ""
	w.table.mu.Lock()
	w.setRecordLocked(run, rec)
	if w.deps.isHidden(run.Entry) {
		msg = nil
	}
	if msg != nil && w.ctx.Err() == nil {
		w.pipeline.sendLocked(run, pending, natsproto.AppendFields(nil, msg.Header), msg.Data)
	}
	w.table.mu.Unlock()
	w.pipeline.flush()
	if err := w.pipeline.drain(run); err != nil {
		return err
	}
	w.table.mu.Lock()
	response := pending.response
	w.table.mu.Unlock()
	if statusErr := journal.ParseAck(response).Error; msg != nil && statusErr != nil {
		return statusErr
	}
	return w.storage.writeRecord(run, &rec, nil)
}

// setRecordLocked replaces the run's record in memory. The caller must also hold run.writeMu.
func (w *writer) setRecordLocked(run *run, rec state.Record) {
	before := run.State
	reopened := run.State.Ended() && !rec.State.Ended()
	restarted := rec.CurrentAttempt() != run.rec.CurrentAttempt() || reopened
	newTimeout := rec.Timeout != run.rec.Timeout || rec.Queued != run.rec.Queued
	wasCancelled := run.AsParent().Cancelled
	awaitedSteps := w.table.awaitsStepsLocked(run.Entry)
	if restarted && (!rec.Job || rec.Attempt != run.rec.Attempt) { // a job that goes on still owes these deltas
		run.missing = nil
	}
	run.wakeReadersLocked()
	run.rec = rec
	run.written = run.written && rec.Queued
	run.timer.SetTimeout(&run.rec)
	w.table.catalog.Update(run.Entry, &run.rec)
	if awaitedSteps && !w.table.awaitsStepsLocked(run.Entry) {
		w.table.catalog.Unarchive(run.Entry)
	}
	if (run.State != before || restarted || newTimeout) && !w.recovering() { // after recovery, every run has a grace period
		w.table.restartTimeoutLocked(run, time.Now())
	}
	w.table.checkSoonLocked(run.Entry)
	w.checkRunLocked(run.Parent())
	hasNewEndState := run.State != before && run.State.Ended()
	if run.AsParent().Cancelled != wasCancelled || hasNewEndState {
		for _, step := range run.Steps() {
			w.checkRunLocked(step)
		}
	}
	switch {
	case restarted:
		w.pipeline.replyToDeferredLocked(run)
		run.closing = false
		run.interruption = ""
		if before.Ended() {
			run.seq = min(run.seq, w.table.lastSeq) // STATUS may have been re-created since the end
			w.table.open[run] = struct{}{}
		}
	case run.State.Ended() && !before.Ended():
		w.pipeline.replyToDeferredLocked(run)
		delete(w.table.open, run)
		run.Preview = new(run.text.Preview(rec.Title))
		run.text.Close()
	}
}
