package runs

import (
	"context"
	"runtime"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/statuswire/statuswire/internal/platform/memory"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// table holds the runs of a term in memory. All components of the owner share it.
type table struct {
	*term
	deletions deletionLocks
	warnFull  rate.Sometimes

	// mu guards the fields below, and those of every entry and run. Every delta needs it, so its holder
	// does no I/O (see outbox), and calls yieldLocked in a loop over many runs.
	mu              sync.Mutex
	visits          int // see yieldLocked
	catalog         *catalog.Catalog
	loaded          map[*catalog.Entry]*run // all but the archived runs
	open            map[*run]struct{}
	busy            map[*run]struct{} // may have statuses in flight, or unsaved text
	clock           state.Clock
	checks          checkQueue
	unconfirmed     map[*run]struct{} // see startSilenceCheckLocked
	checkingSilence bool
	changes         []status.ConversationID // see announceChanges
	announced       bool
	lastSeq         uint64 // highest known sequence of STATUS
	watermark       uint64 // sequence of STATUS in the stored watermark, or 0
	retentionReadAt time.Time
}

func newTable(tm *term) *table {
	t := &table{
		term:        tm,
		warnFull:    rate.Sometimes{Interval: logInterval},
		clock:       state.Clock{NeedsConfirmation: tm.deps.Nodes != nil},
		loaded:      map[*catalog.Entry]*run{},
		open:        map[*run]struct{}{},
		busy:        map[*run]struct{}{},
		unconfirmed: map[*run]struct{}{},
	}
	t.catalog = catalog.New(catalog.Options{
		Open:         tm.opts.Open,
		Queued:       tm.opts.Queued,
		StorageBytes: tm.opts.StorageBytes,
		MaxAge:       tm.opts.MaxAge,
		Webhooks:     tm.deps.DeliveredUpTo != nil,
		LinkedUntil:  tm.deps.LinkedUntil,
		IsHidden:     tm.deps.isHidden,
		Yield:        t.yieldLocked,
	})
	return t
}

// yieldLocked releases mu for a moment in every visitsPerHold calls, and reports whether it did.
func (t *table) yieldLocked() bool {
	const visitsPerHold = 500
	t.visits++
	if t.visits%visitsPerHold != 0 {
		return false
	}
	t.mu.Unlock()
	runtime.Gosched()
	t.mu.Lock()
	return true
}

// keepLocked puts a run of the catalog into memory.
func (t *table) keepLocked(r *run) {
	t.loaded[r.Entry] = r
	if r.State.Ended() {
		t.catalog.Unarchive(r.Entry)
	} else {
		t.open[r] = struct{}{}
	}
	t.checkSoonLocked(r.Entry)
}

// awaitsStepsLocked is state.Record.AwaitsSteps for an entry. Such a run is not archived.
func (t *table) awaitsStepsLocked(e *catalog.Entry) bool {
	r := t.loaded[e]
	return r != nil && r.rec.AwaitsSteps(t.stream.WritesLostAt)
}

// archiveLocked drops the runs from memory that ended a while ago.
func (t *table) archiveLocked(now time.Time) {
	t.catalog.Archive(now, func(e *catalog.Entry) bool {
		if r := t.loaded[e]; r != nil && r.isBeingWritten() { // a copy from RUNS would be outdated
			return false
		}
		if !t.awaitsStepsLocked(e) {
			delete(t.loaded, e)
		}
		return true
	})
}

// archiveIfAbandonedLocked drops a run from memory whose first attempt has timed out without any output.
// Any number of them can end together. After a later attempt, the run stays to tell earlier workers that
// they were replaced. The caller must also hold r.writeMu.
func (t *table) archiveIfAbandonedLocked(r *run) {
	abandoned := r.State == status.RunTimedOut && r.rec.LaterAttempt() == 0 && !r.unloaded && r.text.IsUnused()
	if abandoned && !r.IsHeld() && !t.awaitsStepsLocked(r.Entry) {
		delete(t.loaded, r.Entry)
	}
}

// economize takes the number of runs in memory. If they are many, it makes the process save memory for
// as long as it takes to archive them.
func economize(runs int) {
	const manyRuns = 20_000
	if runs >= manyRuns {
		memory.Economize(catalog.ArchiveAfter)
	}
}

// find returns the run that a request names. A request of the current attempt's worker, other
// than a get, counts as a heartbeat.
func (t *table) find(ctx context.Context, c call) (*run, error) {
	t.mu.Lock()
	e := t.catalog.Lookup(c.Conversation, c.Request.Run)
	isHidden := (c.Role == RoleUser || c.Role == RoleService) && t.deps.isHidden(e)
	if e == nil || !e.HasStarted() || e.Tombstone || isHidden || !c.maySee(e.ID, e.ParentID()) {
		t.mu.Unlock()
		return nil, state.NotFoundError(c.Request.Run)
	}
	isFromWorker := c.Role == RoleService && !c.has(runop.Reads)
	if r := t.loaded[e]; r != nil && isFromWorker && state.CheckAttempt(r.rec.Run, c.Request.Attempt) == nil {
		t.recordHeartbeatLocked(r, time.Now())
	}
	t.mu.Unlock()
	return t.load(ctx, e)
}

// load returns the entry's run, from RUNS if it is archived.
func (t *table) load(ctx context.Context, entry *catalog.Entry) (*run, error) {
	t.mu.Lock()
	run := t.loaded[entry]
	t.mu.Unlock()
	if run != nil {
		return run, nil
	}
	stored, err := t.store.Record(ctx, journal.Key{Conversation: entry.Conversation, Run: entry.ID})
	if err != nil {
		return nil, err
	}
	rec := stored.Record
	if rec.Rev == 0 || rec.StartedAt.UnixNano() != entry.Started { // deleted concurrently
		return nil, state.NotFoundError(entry.ID)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.loaded[entry] != nil { // it may be restarting
		return t.loaded[entry], nil
	}
	if !rec.State.Ended() {
		return nil, state.NotFoundError(entry.ID)
	}
	run = newRun(entry, rec)
	run.stateSeq = stored.Seq
	run.recordBytes = stored.Bytes
	run.chunkBytes = rec.ChunkBytes
	return run, nil
}

// hold is like load, but keeps the run in memory until release is called, so that all requests
// share the copy that a restart or a cancel changes. The caller must hold
// deletionLocks.lockForStart.
func (t *table) hold(ctx context.Context, entry *catalog.Entry) (r *run, release func(), err error) {
	t.mu.Lock()
	if entry.Deleting {
		t.mu.Unlock()
		return nil, nil, deletingError(entry.ID)
	}
	t.catalog.Hold(entry, 1)
	t.mu.Unlock()
	r, err = t.load(ctx, entry)
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case err != nil:
		t.unholdLocked(entry)
		return nil, nil, err
	case t.loaded[entry] != nil:
		r = t.loaded[entry]
	case !entry.Deleted:
		t.keepLocked(r)
	}
	return r, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.unholdLocked(entry)
	}, nil
}

func (t *table) unholdLocked(e *catalog.Entry) {
	t.catalog.Hold(e, -1)
	t.checkSoonLocked(e.Parent()) // it may have been the last open step
}

func (t *table) view(r *run, c call) status.Run {
	t.mu.Lock()
	defer t.mu.Unlock()
	return r.viewForLocked(c)
}

// knows reports whether the term is running and its index has the run.
func (t *table) knows(c status.ConversationID, run string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ctx.Err() == nil && t.catalog.Lookup(c, run) != nil
}

// hasAttempt reports whether the term is running, and has the run in memory with an attempt.
func (t *table) hasAttempt(c status.ConversationID, run string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.catalog.Lookup(c, run)
	if t.ctx.Err() != nil || e == nil || !e.HasStarted() {
		return false
	}
	r := t.loaded[e]
	return r != nil && r.rec.Attempt != 0
}

// recordHeartbeatLocked records that the run's worker is alive.
func (t *table) recordHeartbeatLocked(r *run, now time.Time) {
	r.lastHeartbeat = now
	t.restartTimeoutLocked(r, now)
}

// restartTimeoutLocked begins the run's timeout again.
func (t *table) restartTimeoutLocked(r *run, now time.Time) {
	t.checks.add(r, now.Add(t.clock.Restart(&r.timer, now)))
}

// advanceClockLocked is state.Clock.Advance. Checks are planned by the monotonic clock, but deadlines
// are times of day, so all runs are checked after a suspension or a change of the time.
func (t *table) advanceClockLocked(now time.Time, disrupted bool, contact time.Time) {
	before := t.clock.TickedAt
	t.clock.Advance(now, disrupted, contact)
	wallElapsed := now.Round(0).Sub(before.Round(0)) // Round(0) strips the monotonic reading
	if wallElapsed-now.Sub(before) > time.Second {
		t.checkAllSoonLocked()
	}
}

func (t *table) checkAllSoonLocked() {
	for r := range t.open {
		t.checkSoonLocked(r.Entry)
		t.yieldLocked()
	}
}

// checkSoonLocked makes the next tick check whether a run needs an event. e may be nil.
func (t *table) checkSoonLocked(e *catalog.Entry) {
	if r := t.loaded[e]; r != nil {
		t.checks.add(r, t.clock.TickedAt)
	}
}

// reserveLocked counts a delta towards the limits.
func (t *table) reserveLocked(r *run, d *text.Delta) {
	r.text.Reserve(d)
	t.catalog.ResizeText(r.Entry, len(d.Text))
}

// admitLocked returns an error unless the conversation may store the additional bytes.
func (t *table) admitLocked(c status.ConversationID, bytes int) *status.Error {
	held, ok := t.catalog.Admit(c, bytes)
	if ok {
		return nil
	}
	t.counts.refused.Add(1)
	t.warnFull.Do(func() {
		go t.deps.Logger.Warn(
			"run storage is nearly full; refusing writes of the conversations that hold the most: end runs, or raise runs.storage",
			"conversation", string(c), "conversation_bytes", held, "bytes", t.catalog.Bytes(), "limit", t.catalog.Limit())
	})
	return runop.StorageFullError(c, held)
}

// readRetention reads the state of STATUS, and passes its age limit to the catalog.
func (t *table) readRetention() (journal.StatusInfo, error) {
	info, err := t.store.StatusInfo(t.ctx)
	if err == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.catalog.StatusMaxAge = info.MaxAge
		t.retentionReadAt = time.Now()
	}
	return info, err
}
