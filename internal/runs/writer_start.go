package runs

import (
	"cmp"
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// errTombstone is the error of a start that needs sweeper.removeTombstone first.
var errTombstone = status.ErrUnavailable.Withf("a run with this id is being deleted: retry")

func (w *writer) start(ctx context.Context, call call) (status.Run, error) {
	unlock := w.table.deletions.lockForStart(journal.Key{Conversation: call.Conversation, Run: call.Request.Run})
	defer unlock()
	w.table.mu.Lock()
	e := w.table.catalog.Lookup(call.Conversation, call.Request.Run)
	if err := w.table.checkStartLocked(call, e); err != nil {
		w.table.mu.Unlock()
		return status.Run{}, err
	}
	if e != nil && !e.Tombstone {
		w.table.mu.Unlock()
		return w.startAgain(ctx, e, call)
	}
	r, out, err := w.addLocked(call)
	w.table.mu.Unlock()
	if err != nil {
		return status.Run{}, err
	}
	defer r.writeMu.Unlock()
	err = w.commit(r, out.Record, w.permitFor(ctx, call))
	w.table.mu.Lock()
	if r.rec.Rev == 0 {
		w.removeLocked(r.Entry)
	} else if !r.rec.Queued {
		w.table.recordHeartbeatLocked(r, time.Now())
	}
	w.table.mu.Unlock()
	if err != nil {
		w.pipeline.flush()
		return status.Run{}, err
	}
	return w.followUpAndView(r, out.Record, call)
}

// addLocked reserves the id of a new run. It returns the run with writeMu locked, so that other starts
// wait for this one.
func (w *writer) addLocked(call call) (*run, state.Outcome, error) {
	parent := w.table.catalog.Lookup(call.Conversation, call.Request.Parent)
	if parent != nil && parent.Deleting {
		return nil, state.Outcome{}, deletingError(parent.ID)
	}
	family := state.Family{Parent: parent.AsParent()}
	startedAt := w.table.catalog.StartTime(time.Now())
	out, err := state.Decide(state.Record{}, call.request(), w.factsLocked(family, startedAt))
	if err != nil {
		return nil, out, err
	}
	refusal := cmp.Or(
		w.table.catalog.CheckExclusive(call.Conversation, call.Request.Exclusive, call.Request),
		w.table.catalog.CheckNewRun(&out.Record),
	)
	if refusal == nil {
		refusal = w.table.admitLocked(call.Conversation, catalog.RunOverhead)
	}
	if refusal != nil {
		return nil, out, refusal
	}
	if w.table.catalog.Lookup(call.Conversation, call.Request.Run) != nil {
		return nil, out, errTombstone
	}
	unstarted := out.Record
	unstarted.State = ""
	unstarted.Rev = 0
	unstarted.Pending = nil
	unstarted.Seq = w.table.lastSeq
	r := newRun(catalog.NewEntry(&unstarted, 0), unstarted)
	r.spans = w.strays.spansOf(r.key())
	r.writeMu.Lock() // cannot block, so the lock order does not matter
	w.table.catalog.Add(r.Entry)
	w.table.keepLocked(r)
	return r, out, nil
}

// startAgain executes a start request for a run that is in the catalog.
func (w *writer) startAgain(ctx context.Context, e *catalog.Entry, c call) (status.Run, error) {
	r, release, err := w.table.hold(ctx, e)
	if err != nil {
		return status.Run{}, err
	}
	defer release()
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if r.rec.Rev == 0 { // a concurrent start was denied
		return status.Run{}, errUnavailable
	}
	reply, err := w.write(ctx, r, c)
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	skipsWork := c.Request.Attempt != 0 && r.rec.CancelRequested
	if err == nil && !c.Request.Queued && !skipsWork {
		w.table.recordHeartbeatLocked(r, time.Now())
	}
	return reply, err
}

// reserveStartLocked checks the storage and the label for another start of the run, and keeps other runs
// from taking that label until releaseLabel.
func (w *writer) reserveStartLocked(r *run, label string, req status.RunRequest) *status.Error {
	refusal := w.table.catalog.CheckExclusive(r.Conversation, label, req)
	if refusal == nil && r.State.Ended() {
		refusal = w.table.admitLocked(r.Conversation, 0)
	}
	if refusal == nil {
		r.ReservedLabel = label
	}
	return refusal
}

func (w *writer) releaseLabel(r *run) {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	r.ReservedLabel = ""
}
