package runs

import (
	"context"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// table holds the runs of a term in memory. All parts of the owner share it.
type table struct {
	*term
	deleteMu sync.RWMutex // held for writing while runs are deleted, for reading by a start
	warnFull rate.Sometimes

	mu              sync.Mutex // guards the fields below, and those of every entry and run
	catalog         *catalog.Catalog
	loaded          map[*catalog.Entry]*run // all but the archived runs
	open            map[*run]struct{}
	awaitingSteps   map[*run]struct{} // see state.Record.AwaitsSteps; they are not archived
	busy            map[*run]struct{} // may have statuses in flight, or unsaved text
	clock           state.Clock
	checkingSilence bool
	changes         []status.ConversationID // see announceChanges
	announced       bool
	lastSeq         uint64 // highest known sequence of STATUS
	watermark       uint64 // sequence of STATUS in the stored watermark, or 0
	retentionReadAt time.Time
}

func newTable(t *term) *table {
	return &table{
		term: t, warnFull: rate.Sometimes{Interval: logInterval},
		catalog: catalog.New(catalog.Options{Open: t.opts.Open, StorageBytes: t.opts.StorageBytes, MaxAge: t.opts.MaxAge, Webhooks: t.deps.DeliveredUpTo != nil}),
		clock:   state.Clock{NeedsConfirmation: t.deps.Nodes != nil},
		loaded:  map[*catalog.Entry]*run{}, open: map[*run]struct{}{}, busy: map[*run]struct{}{}, awaitingSteps: map[*run]struct{}{},
	}
}

// keep puts a run of the catalog into memory. The caller must hold mu.
func (t *table) keep(r *run) {
	t.loaded[r.Entry] = r
	if r.State.Ended() {
		t.catalog.Unarchive(r.Entry)
	} else {
		t.open[r] = struct{}{}
	}
	t.trackAwaitingSteps(r)
}

// trackAwaitingSteps updates awaitingSteps after a change of the run's record. The caller must hold mu.
func (t *table) trackAwaitingSteps(r *run) {
	_, awaited := t.awaitingSteps[r]
	switch {
	case r.rec.AwaitsSteps(t.stream.WritesLostAt):
		t.awaitingSteps[r] = struct{}{}
	case awaited:
		delete(t.awaitingSteps, r)
		t.catalog.Unarchive(r.Entry)
	}
}

// awaitsSteps reports whether the entry's run is in awaitingSteps. The caller must hold mu.
func (t *table) awaitsSteps(e *catalog.Entry) bool {
	_, awaits := t.awaitingSteps[t.loaded[e]]
	return awaits
}

// archive drops the runs from memory that ended a while ago. The caller must hold mu.
func (t *table) archive(now time.Time) {
	t.catalog.Archive(now, func(e *catalog.Entry) {
		if !t.awaitsSteps(e) {
			delete(t.loaded, e)
		}
	})
}

// find returns the run that a request names. A request of the current attempt's worker, other
// than a get, counts as a heartbeat.
func (t *table) find(ctx context.Context, c call) (*run, error) {
	t.mu.Lock()
	e := t.catalog.Lookup(c.Conversation, c.Request.Run)
	if e == nil || e.State == "" || e.Tombstone {
		t.mu.Unlock()
		return nil, state.NotFoundError(c.Request.Run)
	}
	if r := t.loaded[e]; r != nil && c.Role == RoleService && !c.has(runop.Reads) && state.CheckAttempt(r.rec.Run, c.Request.Attempt) == nil {
		t.recordHeartbeat(r, time.Now())
	}
	t.mu.Unlock()
	return t.load(ctx, e)
}

// load returns the entry's run, from RUNS if it is archived.
func (t *table) load(ctx context.Context, e *catalog.Entry) (*run, error) {
	t.mu.Lock()
	r := t.loaded[e]
	t.mu.Unlock()
	if r != nil {
		return r, nil
	}
	stored, err := t.store.Record(ctx, journal.Key{Conversation: e.Conversation, Run: e.ID})
	if err != nil {
		return nil, err
	}
	rec := stored.Record
	if rec.Rev == 0 || rec.StartedAt.UnixNano() != e.Started { // deleted concurrently
		return nil, state.NotFoundError(e.ID)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.loaded[e] != nil { // it may be restarting
		return t.loaded[e], nil
	}
	if !rec.State.Ended() {
		return nil, state.NotFoundError(e.ID)
	}
	r = newRun(e, rec)
	r.stateSeq, r.recordBytes, r.chunkBytes = stored.Seq, stored.Bytes, rec.ChunkBytes
	return r, nil
}

// hold is like load, but keeps the run in memory until release is called, so that all requests
// share the copy that a restart or a cancel changes. The caller must hold deleteMu for reading.
func (t *table) hold(ctx context.Context, e *catalog.Entry) (r *run, release func(), err error) {
	t.mu.Lock()
	if e.Deleting {
		t.mu.Unlock()
		return nil, nil, deletingError(e.ID)
	}
	t.catalog.Hold(e, 1)
	t.mu.Unlock()
	r, err = t.load(ctx, e)
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case err != nil:
		t.catalog.Hold(e, -1)
		return nil, nil, err
	case t.loaded[e] != nil:
		r = t.loaded[e]
	case !e.Deleted:
		t.keep(r)
	}
	return r, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.catalog.Hold(e, -1)
	}, nil
}

func (t *table) view(r *run, c call) status.Run {
	t.mu.Lock()
	defer t.mu.Unlock()
	return r.viewFor(c)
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
	return t.ctx.Err() == nil && e != nil && e.State != "" && t.loaded[e] != nil && t.loaded[e].rec.Attempt != 0
}

// recordHeartbeat records that the run's worker is alive. The caller must hold mu.
func (t *table) recordHeartbeat(r *run, now time.Time) {
	r.lastHeartbeat = now
	t.clock.Restart(&r.timer, now)
}

// reserve counts a delta towards the limits. The caller must hold mu.
func (t *table) reserve(r *run, d *text.Delta) {
	r.text.Reserve(d)
	t.catalog.ResizeText(r.Entry, len(d.Text))
}

// admit returns an error unless the conversation may store the additional bytes. The caller
// must hold mu.
func (t *table) admit(c status.ConversationID, bytes int) *status.Error {
	held, ok := t.catalog.Admit(c, bytes)
	if ok {
		return nil
	}
	t.counts.refused.Add(1)
	t.warnFull.Do(func() {
		t.deps.Logger.Warn("run storage is nearly full; refusing writes of the conversations that hold the most: end runs, or raise runs.storage",
			"conversation", string(c), "conversation_bytes", held, "bytes", t.catalog.Bytes(), "limit", t.catalog.Limit())
	})
	return status.ErrUnavailable.Withf("the storage for runs is full (runs.storage), and conversation %q holds %d bytes: end its runs, or retry later with the same id", c, held)
}

// readRetention reads the state of STATUS, and passes its age limit to the catalog.
func (t *table) readRetention() (journal.StatusInfo, error) {
	info, err := t.store.StatusInfo(t.ctx)
	if err == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.catalog.StatusMaxAge, t.retentionReadAt = info.MaxAge, time.Now()
	}
	return info, err
}
