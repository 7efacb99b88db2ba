package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	// runOverhead is what a run counts towards Options.StorageBytes beside its contents. It
	// bounds the number of entries.
	runOverhead = 4 << 10
	// archiveAfter is how long an ended run stays in memory, to recognize retried statuses. It
	// is the duplicate window of STATUS.
	archiveAfter = 2 * time.Minute
)

// entry is all that stays in memory of a run that ended a while ago.
type entry struct {
	c              status.ConversationID
	id             string
	state          status.RunState // empty until it has started
	started, ended int64           // Unix nanoseconds
	size           int64           // in RUNS, plus runOverhead
	run            *run            // nil once archived
	gone           bool            // deleted
}

type conversation struct {
	runs  map[string]*entry
	order []*entry // by start
	open  int
	checkpoints
}

// index has the runs that exist.
type index struct {
	conversations map[status.ConversationID]*conversation
	open          map[*run]struct{}
	ended         []*entry // by end
	recent        []*entry // the ended runs that are not archived
	lastStart     int64
	bytes, limit  int64
}

func (x *index) lookup(c status.ConversationID, id string) *entry {
	if in := x.conversations[c]; in != nil {
		return in.runs[id]
	}
	return nil
}

func newRun(e *entry, rec record) *run {
	return &run{
		entry: e, rec: rec, seq: rec.Seq, text: text{progress: rec.Progress}, changed: make(chan struct{}),
		timeout: durationOr(rec.Timeout, defaultTimeout), scope: fmt.Sprintf(":%s:%x", e.id, e.started),
	}
}

func newEntry(rec record) *entry {
	return &entry{c: rec.Conversation, id: rec.ID, state: rec.State, started: rec.StartedAt.UnixNano(), ended: rec.EndedAt.UnixNano()}
}

// add indexes a run that started after all others.
func (x *index) add(e *entry) {
	in := x.conversations[e.c]
	if in == nil {
		in = &conversation{runs: map[string]*entry{}}
		x.conversations[e.c] = in
	}
	in.runs[e.id], in.order = e, append(in.order, e)
	x.lastStart, x.bytes = e.started, x.bytes+e.size
	if e.state.Ended() {
		x.ended = append(x.ended, e)
		return
	}
	x.open[e.run] = struct{}{}
	in.open++
}

// retire moves an open run to the ended ones.
func (x *index) retire(r *run) {
	delete(x.open, r)
	x.conversations[r.c].open--
	r.ended, r.parts = r.rec.EndedAt.UnixNano(), nil
	x.ended, x.recent = append(x.ended, r.entry), append(x.recent, r.entry)
}

func (x *index) archive(now time.Time) {
	for len(x.recent) > 0 && now.Sub(time.Unix(0, x.recent[0].ended)) > archiveAfter {
		x.recent[0].run = nil
		x.recent[0], x.recent = nil, x.recent[1:]
	}
}

func (x *index) resize(e *entry, by int) {
	if !e.gone {
		e.size, x.bytes = e.size+int64(by), x.bytes+int64(by)
	}
}

// before returns the runs that started before a time.
func (in *conversation) before(started int64) []*entry {
	i, _ := slices.BinarySearchFunc(in.order, started, func(e *entry, t int64) int { return cmp.Compare(e.started, t) })
	return in.order[:i]
}

// remove forgets a run. mu is held.
func (o *owner) remove(e *entry) {
	o.resize(e, -int(e.size))
	e.gone = true
	in := o.conversations[e.c]
	if r := e.run; r != nil {
		o.abandon(r, status.ErrRunEnded.Withf("run %q was deleted", e.id))
		close(r.changed)
		if !e.state.Ended() {
			delete(o.open, r)
			in.open--
		}
		o.markIdle(r)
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
	if json.Unmarshal(m.Data, &rec) != nil || rec.StartedAt.UnixNano() != e.started || !rec.State.Ended() { // deleted meanwhile
		return nil, notFound(e.id)
	}
	return newRun(e, rec), nil
}

// storageError is nil if there is room for more. mu is held.
func (o *owner) storageError() *status.Error {
	switch {
	case o.bytes <= o.limit:
		return nil
	case len(o.ended) > 0:
		return status.ErrUnavailable.Withf("the storage for runs is full until ended runs are deleted: retry")
	}
	return status.ErrRunLimit.Withf("open runs fill the storage for runs (%d bytes): end some", o.limit)
}

// expired returns the run that ended first if it is due for deletion. mu is held.
func (o *owner) expired(now time.Time) *entry {
	for len(o.ended) > 0 && o.ended[0].gone {
		o.ended[0], o.ended = nil, o.ended[1:]
	}
	if o.limit > o.opts.StorageBytes && o.bytes < o.opts.StorageBytes/10*9 {
		o.limit = o.opts.StorageBytes
	}
	if len(o.ended) > 0 && (now.Sub(time.Unix(0, o.ended[0].ended)) > o.maxAge || o.bytes > o.limit/10*9) {
		return o.ended[0]
	}
	return nil
}

// expire deletes the runs that are due.
func (o *owner) expire() {
	for more := true; more && o.active(); {
		o.deleting.Lock()
		o.mu.Lock()
		e := o.expired(time.Now())
		more = e != nil
		o.sweeping = more
		o.mu.Unlock()
		if more {
			_ = o.delete([]*entry{e}, runSubject(e.c, e.id, "*")) // a failure ends the term
		}
		o.deleting.Unlock()
	}
}

func (o *owner) deleteAll(c status.ConversationID) error {
	o.deleting.Lock()
	defer o.deleting.Unlock()
	var all []*entry
	o.mu.Lock()
	if in := o.conversations[c]; in != nil {
		all = slices.Clone(in.order)
	}
	o.mu.Unlock()
	return o.delete(all, runSubject(c, "*", "*"))
}

// delete removes runs from memory, and their subjects from RUNS. deleting is held.
func (o *owner) delete(entries []*entry, subjects string) error {
	for _, e := range entries {
		o.mu.Lock()
		if r := e.run; r != nil { // wait for its writes
			o.mu.Unlock()
			r.turn.Lock()
			defer r.turn.Unlock()
			o.mu.Lock()
		}
		o.remove(e)
		o.mu.Unlock()
	}
	err := purge(o.ctx, o.deps.State, subjects)
	if err != nil {
		o.fail(err)
	}
	return err
}
