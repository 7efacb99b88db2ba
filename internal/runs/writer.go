package runs

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// writer changes records. It asks package state for the next record, checks what that cannot
// know, and stores and publishes the result.
type writer struct {
	*table
	storage  *storage
	pipeline *pipeline
}

func (w *writer) decide(rec state.Record, c call, now time.Time) (state.Outcome, error) {
	return state.Decide(rec, c.request(), state.Facts{Now: now, MaxQuestions: w.opts.Questions, PowerCut: w.stream.WritesLostAt})
}

// heartbeat replies without waiting for the run's writes. table.find has recorded it.
func (w *writer) heartbeat(r *run, c call) (status.Run, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	out, err := w.decide(r.rec, c, time.Now())
	return out.Reply, err
}

// write executes a request for a run that has started. The caller must hold r.writeMu.
func (w *writer) write(ctx context.Context, r *run, c call) (status.Run, error) {
	if err := w.failIfInterrupted(r); err != nil {
		return status.Run{}, err
	}
	if w.ctx.Err() != nil { // the record in memory may be outdated
		return status.Run{}, errUnavailable
	}
	out, err := w.decide(r.rec, c, time.Now())
	if out.Changed {
		if err = w.prepare(r, &out.Record, c.Request); err == nil {
			err = w.commit(r, out.Record, w.permitFor(ctx, c))
		}
	}
	if c.Role == RoleOperator {
		out.Reply.LastHeartbeat = w.view(r, c).LastHeartbeat
	}
	return out.Reply, err
}

// prepare checks a change against the run's text and the other runs.
func (w *writer) prepare(r *run, next *state.Record, req status.RunRequest) error {
	e := next.Pending
	switch {
	case e == nil:
		return nil
	case e.State == status.RunCompleted:
		return w.failIfIncomplete(r)
	case e.Resume && r.rec.State.Ended():
		if err := w.storage.reloadText(r); err != nil {
			return err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	var refusal *status.Error
	switch {
	case e.Kind == state.EventAsked:
		refusal = w.admit(r.Conversation, len(e.Text)+len(e.Metadata))
	case e.Resume && r.missing.HasGap(&r.text):
		refusal = state.NotResumableError(r.ID)
	case e.Kind == state.EventRestarted, next.Exclusive != r.rec.Exclusive:
		refusal = w.reserveStart(r, next.Exclusive, req)
	}
	if refusal != nil {
		return refusal
	}
	return nil
}

// remove drops a run from memory. The caller must hold mu.
func (w *writer) remove(e *catalog.Entry) {
	if r := w.loaded[e]; r != nil {
		w.pipeline.abandon(r, status.ErrRunEnded.Withf("run %q was deleted", e.ID))
		close(r.changed)
		delete(w.open, r)
		delete(w.busy, r)
		delete(w.loaded, e)
	}
	w.catalog.Remove(e)
}
