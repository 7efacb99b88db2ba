package runs

import (
	"context"
	"errors"
	"time"

	"golang.org/x/time/rate"

	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// writer changes records. It asks package state for the next record, checks what that cannot
// know, and stores and publishes the result.
type writer struct {
	*term
	table    *table
	storage  *storage
	pipeline *pipeline

	maintenance *fairqueue.Queue[*catalog.Entry] // by job
	timeouts    *fairqueue.Queue[status.ConversationID]
	timeoutRate *rate.Limiter
}

func newWriter(t *table, s *storage, p *pipeline) *writer {
	return &writer{
		term:        t.term,
		table:       t,
		storage:     s,
		pipeline:    p,
		maintenance: newMaintenanceQueue[*catalog.Entry](),
		timeouts:    newMaintenanceQueue[status.ConversationID](),
		timeoutRate: rate.NewLimiter(timeoutsPerSecond, timeoutBurst),
	}
}

// factsLocked returns what the rules need besides a record.
func (w *writer) factsLocked(f state.Family, now time.Time) state.Facts {
	return state.Facts{Now: now, MaxQuestions: w.opts.Questions, PowerCut: w.stream.WritesLostAt, Family: f}
}

// factsAtLocked is factsLocked for a run of the catalog.
func (w *writer) factsAtLocked(r *run, now time.Time) state.Facts {
	facts := w.factsLocked(r.Family(), now)
	facts.Written = r.written
	facts.TimeoutIn = w.table.clock.UntilSilent(r.timer)
	facts.Received = r.text.Received()
	facts.HasOutput = r.text.Length > 0 || r.text.Progress != nil
	return facts
}

// factsOf is factsAtLocked for a caller that does not hold table.mu.
func (w *writer) factsOf(r *run) state.Facts {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	return w.factsAtLocked(r, time.Now())
}

// heartbeat replies without waiting for the run's writes, unless it takes a released run. table.find
// has recorded it.
func (w *writer) heartbeat(ctx context.Context, r *run, c call) (status.Run, error) {
	w.table.mu.Lock()
	out, err := state.Decide(r.rec, c.request(), w.factsAtLocked(r, time.Now()))
	reply := r.viewForLocked(c)
	w.table.mu.Unlock()
	if out.Changed {
		return w.change(ctx, r, c)
	}
	return reply, err
}

// change executes a write other than a start.
func (w *writer) change(ctx context.Context, r *run, c call) (status.Run, error) {
	if err := w.checkSpace(); err != nil {
		return status.Run{}, err
	}
	r.writeMu.Lock()
	if !r.rec.State.Ended() || !r.rec.MayChangeAfterEnd(c.Request.Op) { // it must not wait for deletions
		defer r.writeMu.Unlock()
		return w.write(ctx, r, c)
	}
	r.writeMu.Unlock()
	unlock := w.table.deletions.lockForStart(r.key())
	defer unlock()
	r, release, err := w.table.hold(ctx, r.Entry)
	if err != nil {
		return status.Run{}, err
	}
	defer release()
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	return w.write(ctx, r, c)
}

// write executes a request for a run that has started. The caller must hold r.writeMu.
func (w *writer) write(ctx context.Context, r *run, c call) (status.Run, error) {
	if err := w.failIfInterrupted(r); err != nil {
		return status.Run{}, err
	}
	rec, err := w.followUp(r, r.rec)
	if err != nil {
		return status.Run{}, err
	}
	if err := w.settleReceived(r, rec, c.Request); err != nil {
		return status.Run{}, err
	}
	if w.ctx.Err() != nil { // the record in memory may be outdated
		return status.Run{}, errUnavailable
	}
	defer w.releaseLabel(r)
	out, err := w.decide(r, rec, c, w.factsOf(r))
	if errors.Is(err, status.ErrBadRequest) && state.LacksCount(c.Request, w.factsOf(r).Received) { // its worker may not listen
		w.deps.Logger.Warn("refused to complete a run without sent_bytes", "conversation", string(r.Conversation), "run", r.ID)
	}
	if err == nil && out.Changed {
		err = w.commit(r, out.Record, w.permitFor(ctx, c))
	}
	if err != nil {
		return status.Run{}, err
	}
	reply, err := w.followUpAndView(r, out.Record, c)
	if err == nil && out.Refusal != nil {
		return status.Run{}, out.Refusal
	}
	return reply, err
}

// errTextIncomplete means that a change needs the run's whole text, and some is missing.
var errTextIncomplete = errors.New("the text is incomplete")

// decide is state.Decide with prepare. The text is read only if the outcome depends on it.
func (w *writer) decide(r *run, rec state.Record, c call, facts state.Facts) (state.Outcome, error) {
	out, err := state.Decide(rec, c.request(), facts)
	if out.Changed {
		err = w.prepare(r, &out.Record, c.Request)
	}
	if err == errTextIncomplete && !facts.TextIncomplete {
		facts.TextIncomplete = true
		return w.decide(r, rec, c, facts)
	}
	return out, err
}

// followUpAndView applies what follows from a request's record, and returns the result as the caller may see
// it. The caller must hold r.writeMu.
func (w *writer) followUpAndView(r *run, rec state.Record, c call) (_ status.Run, err error) {
	// A cancel in the reply would make a worker skip the run that it has just taken, and must end.
	if c.Request.Op != runop.Start || rec.Queued || rec.State.Ended() {
		rec, err = w.followUp(r, rec)
	}
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	w.checkRunLocked(r.Entry)
	return r.view(rec, c), err
}

// followUp commits each state.Record.FollowUp of the run's stored record, and returns the last
// record. It reads the run's family again each time: a step that starts meanwhile either sees the
// parent's cancel, or is counted before the parent ends. The caller must hold r.writeMu.
func (w *writer) followUp(r *run, rec state.Record) (state.Record, error) {
	for {
		facts := w.factsOf(r)
		e := rec.FollowUp(facts)
		if e == nil {
			return rec, nil
		}
		rec = rec.After(*e, facts.Now)
		if err := w.commit(r, rec, nil); err != nil {
			return rec, err
		}
	}
}

// prepare checks a change against the run's text and the other runs.
func (w *writer) prepare(run *run, next *state.Record, req status.RunRequest) error {
	e := next.Pending
	switch {
	case e == nil:
		return nil
	case e.State == status.RunCompleted && !run.rec.State.Ended():
		return w.failIfIncomplete(run)
	case e.Resume && run.rec.State.Ended():
		if err := w.storage.reloadText(run); err != nil {
			return err
		}
	}
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	var refusal *status.Error
	switch {
	case e.Kind == state.EventAsked:
		refusal = w.table.admitLocked(run.Conversation, len(e.Text)+len(e.Metadata))
	case e.Resume && run.pruneMissingLocked().HasGap(&run.text), e.State == status.RunCompleted && len(run.pruneMissingLocked()) > 0:
		return errTextIncomplete
	case e.Kind == state.EventRestarted, next.Exclusive != run.rec.Exclusive:
		refusal = w.reserveStartLocked(run, next.Exclusive, req)
	}
	if refusal != nil {
		return refusal
	}
	return nil
}

// removeLocked drops a run from memory. The caller must flush the pipeline afterwards.
func (w *writer) removeLocked(e *catalog.Entry) {
	if r := w.table.loaded[e]; r != nil {
		w.pipeline.abandonLocked(r, runop.DeletedError(e.ID))
		r.wakeReadersLocked()
		delete(w.table.open, r)
		delete(w.table.unconfirmed, r)
		delete(w.table.busy, r)
		delete(w.table.loaded, e)
	}
	w.table.catalog.Remove(e)
	w.table.checkSoonLocked(e.Parent())
}
