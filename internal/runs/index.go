package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	// runOverhead is added to each run's size for Options.StorageBytes, which limits the number
	// of entries.
	runOverhead = 4 << 10
	// archiveAfter is how long an ended run stays in memory, to recognize retried statuses. It
	// is the duplicate window of STATUS.
	archiveAfter = 2 * time.Minute
)

// entry is a run's index entry. It is all that stays in memory once the run is archived.
type entry struct {
	c               status.ConversationID
	id              string
	state           status.RunState // empty until it has started
	started, ended  int64           // Unix nanoseconds
	size            int64           // bytes in RUNS, plus runOverhead
	textSize        int64           // the part of size that is text, including what is not saved yet
	run             *run            // nil once archived
	deleted         bool
	evicted         bool          // see record.Evicted
	pastRetryWindow bool          // it ended more than retryWindow ago
	keepFor         time.Duration // see record.KeepFor
	preview         *preview      // once it has ended; nil until it is loaded
	exclusive       string
	reopeningAs     string // the label that it has reserved for a restart
	holders         int    // starts in progress, during which it is not archived
}

// age returns the time since the run ended.
func (e *entry) age(now time.Time) time.Duration { return now.Sub(time.Unix(0, e.ended)) }

type conversation struct {
	runs      map[string]*entry
	order     []*entry // by start time
	open      int
	lastEnded *entry // it may have been deleted or restarted since
	usage
}

// index tracks all existing runs.
type index struct {
	conversations map[status.ConversationID]*conversation
	open          map[*run]struct{}
	ended         []*entry // by end time
	recent        []*entry // ended runs that are not archived yet
	inRetryWindow []*entry // runs that ended within retryWindow
	lastStart     int64
	usage
	limit int64
}

func (x *index) lookup(c status.ConversationID, id string) *entry {
	if in := x.conversations[c]; in != nil {
		return in.runs[id]
	}
	return nil
}

func newRun(e *entry, rec record) *run {
	return &run{
		missing: maps.Clone(rec.Missing), savedMissing: rec.Missing,
		entry: e, rec: rec, seq: rec.Seq, text: newText(rec.Generation, rec.Progress), changed: make(chan struct{}),
		timeout: durationOr(rec.Timeout, defaultTimeout), scope: fmt.Sprintf(":%s:%x", status.SafeToken(e.id), e.started),
	}
}

func newEntry(rec record) *entry {
	return &entry{
		c: rec.Conversation, id: rec.ID, state: rec.State, started: rec.StartedAt.UnixNano(), ended: rec.EndedAt.UnixNano(),
		evicted: rec.Evicted, keepFor: rec.KeepFor, exclusive: rec.Exclusive,
	}
}

// add indexes a run that started after all others.
func (x *index) add(e *entry) {
	in := x.conversations[e.c]
	if in == nil {
		in = &conversation{runs: map[string]*entry{}}
		x.conversations[e.c] = in
	}
	in.runs[e.id], in.order = e, append(in.order, e)
	x.lastStart = e.started
	x.usage.add(e.usage(), 1)
	in.add(e.usage(), 1)
	if e.state.Ended() {
		if in.lastEnded == nil || e.ended > in.lastEnded.ended {
			in.lastEnded = e
		}
		x.ended, x.inRetryWindow = append(x.ended, e), append(x.inRetryWindow, e)
		return
	}
	x.open[e.run] = struct{}{}
	in.open++
}

// retire moves an open run to the ended ones.
func (x *index) retire(r *run) {
	delete(x.open, r)
	in := x.conversations[r.c]
	in.open, in.lastEnded = in.open-1, r.entry
	r.preview, r.previewer = new(r.previewer.preview(r.rec.Title)), previewer{}
	r.ended, r.parts, r.planned, r.stored = r.rec.EndedAt.UnixNano(), nil, nil, nil
	x.ended, x.inRetryWindow, x.recent = append(x.ended, r.entry), append(x.inRetryWindow, r.entry), append(x.recent, r.entry)
}

// reopen undoes retire.
func (x *index) reopen(r *run) {
	for _, list := range []*[]*entry{&x.ended, &x.inRetryWindow, &x.recent} {
		*list = slices.DeleteFunc(*list, func(e *entry) bool { return e == r.entry })
	}
	x.update(r.entry, func() { r.evicted, r.pastRetryWindow = false, false })
	x.open[r] = struct{}{}
	x.conversations[r.c].open++
}

func (x *index) archive(now time.Time) {
	for len(x.recent) > 0 && x.recent[0].age(now) > archiveAfter && x.recent[0].holders == 0 {
		x.recent[0].run = nil
		x.recent[0], x.recent = nil, x.recent[1:]
	}
	for len(x.inRetryWindow) > 0 && x.inRetryWindow[0].age(now) > retryWindow {
		x.update(x.inRetryWindow[0], func() { x.inRetryWindow[0].pastRetryWindow = true })
		x.inRetryWindow[0], x.inRetryWindow = nil, x.inRetryWindow[1:]
	}
}

// before returns the runs that started before a time.
func (in *conversation) before(started int64) []*entry {
	i, _ := slices.BinarySearchFunc(in.order, started, func(e *entry, t int64) int { return cmp.Compare(e.started, t) })
	return in.order[:i]
}

// remove drops a run from memory. The caller must hold mu.
func (o *owner) remove(e *entry) {
	o.update(e, func() { e.deleted = true })
	in := o.conversations[e.c]
	if r := e.run; r != nil {
		o.abandon(r, status.ErrRunEnded.Withf("run %q was deleted", e.id))
		close(r.changed)
		if !e.state.Ended() {
			delete(o.open, r)
			in.open--
		}
		delete(o.busy, r)
		e.run = nil
	}
	if i := slices.Index(in.order, e); i == 0 { // the usual case
		in.order[0], in.order = nil, in.order[1:]
	} else {
		in.order = slices.Delete(in.order, i, i+1)
	}
	if delete(in.runs, e.id); len(in.runs) == 0 {
		delete(o.conversations, e.c)
	}
}

// load returns the entry's run, from RUNS if it is archived.
func (o *owner) load(ctx context.Context, e *entry) (*run, error) {
	o.mu.Lock()
	r := e.run
	o.mu.Unlock()
	if r != nil {
		return r, nil
	}
	m, err := fetch(ctx, o.deps.State, streamRuns, query{Last: runSubject(e.c, e.id, kindState)})
	if err != nil {
		return nil, err
	}
	var rec record
	if json.Unmarshal(m.Data, &rec) != nil || rec.StartedAt.UnixNano() != e.started { // deleted concurrently
		return nil, runNotFoundError(e.id)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if e.run != nil { // it may be restarting
		return e.run, nil
	}
	if !rec.State.Ended() {
		return nil, runNotFoundError(e.id)
	}
	r = newRun(e, rec)
	r.stateSeq, r.recordBytes, r.chunkBytes = m.Seq, len(m.Data), rec.ChunkBytes
	return r, nil
}

// hold is like load, but keeps the run in memory until release is called, so that all requests
// share the copy that a restart changes. The caller must hold deleteMu for reading.
func (o *owner) hold(ctx context.Context, e *entry) (r *run, release func(), err error) {
	o.mu.Lock()
	e.holders++
	o.mu.Unlock()
	r, err = o.load(ctx, e)
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case err != nil:
		e.holders--
		return nil, nil, err
	case e.run != nil:
		r = e.run
	case !e.deleted:
		e.run, o.recent = r, append(o.recent, e)
	}
	return r, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		e.holders--
	}, nil
}
