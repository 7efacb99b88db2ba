// Package catalog indexes all existing runs, and answers what depends on more than one of them:
// lists, summaries, exclusive labels, the storage quota, and which runs to delete.
//
// It performs no I/O, reads no clock and takes no locks. Package runs fills it from storage.
package catalog

import (
	"cmp"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// Options are the limits, as in runs.Options.
type Options struct {
	Open, Queued int
	StorageBytes int64
	MaxAge       time.Duration
	Webhooks     bool // answers are reported by webhooks
	// LinkedUntil returns how long read-only links keep a run, or the zero time.
	LinkedUntil func(c status.ConversationID, run string) time.Time
	// IsHidden reports whether summaries leave a run out. It may be nil.
	IsHidden func(*Entry) bool
	// Yield is called for each step of a long search. It may let others change the catalog, and reports
	// whether it did.
	Yield func() bool
}

type conversation struct {
	runs         map[string]*Entry
	order        []*Entry            // by start time
	held, queued int                 // the open runs other than steps
	jobs         byStart             // the runs other than steps that are open or have an open step
	waitingJobs  byStart             // the jobs that wait, or have a step that does
	asking       byQuestion          // the runs that wait, including steps
	active       []*Entry            // see NoteOutput
	lastEnded    *Entry              // not a step; it may have been deleted or restarted since
	approvals    map[*Entry]struct{} // the runs that name a turn
	usage
}

// Catalog is the index.
type Catalog struct {
	// StatusMaxAge is the age limit of STATUS, which applies if Options.MaxAge is 0.
	StatusMaxAge time.Duration

	opts          Options
	conversations map[status.ConversationID]*conversation
	ended         []*Entry            // by end time, without steps
	recent        []*Entry            // ended runs that are not archived yet
	inRetryWindow []*Entry            // runs that ended within retryWindow
	failed        map[*Entry]struct{} // runs that failed or timed out
	tombstones    tombstones
	lastStart     int64
	usage
	limit int64

	deliveries   deliveries
	nextEviction time.Time // delayed after a search that found nothing to evict
	nextExpiry   time.Time // delayed while runs are kept longer than the current setting
}

// New returns an empty catalog.
func New(o Options) *Catalog {
	return &Catalog{
		opts:          o,
		conversations: map[status.ConversationID]*conversation{},
		failed:        map[*Entry]struct{}{},
		tombstones:    tombstones{of: map[status.ConversationID]map[uint64]*state.Deletion{}},
		limit:         o.StorageBytes,
	}
}

// Lookup returns a run's entry, or nil.
func (x *Catalog) Lookup(c status.ConversationID, id string) *Entry {
	if in := x.conversations[c]; in != nil {
		return in.runs[id]
	}
	return nil
}

// Add indexes a run that started after all others.
func (x *Catalog) Add(e *Entry) {
	in := x.conversations[e.Conversation]
	if in == nil {
		in = &conversation{runs: map[string]*Entry{}}
		x.conversations[e.Conversation] = in
	}
	in.runs[e.ID] = e
	in.order = append(in.order, e)
	x.lastStart = max(x.lastStart, e.Started)
	e.attach(in.runs[e.parentID])
	in.count(e, 1)
	in.trackApproval(e)
	x.trackFailure(e)
	x.usage.add(e.usage(), 1)
	in.add(e.usage(), 1)
	x.passExpectationOn(e)
	if e.State.Ended() {
		x.noteEnd(in, e)
	}
}

// noteEnd puts an ended run on its way to expiry. A step expires with its parent.
func (x *Catalog) noteEnd(in *conversation, e *Entry) {
	x.inRetryWindow = append(x.inRetryWindow, e)
	if e.parent != nil {
		e.parent.steps.lastEnd = max(e.parent.steps.lastEnd, e.ended)
		return
	}
	if last := in.lastEnded; !e.Tombstone && (last == nil || last.Deleted || e.ended > last.ended) {
		in.lastEnded = e
	}
	x.ended = append(x.ended, e)
}

// FinishLoading follows the Add of all stored runs. It reports whether they exceed the storage
// limit. The limit then applies once enough have expired: lowering it must not delete runs.
func (x *Catalog) FinishLoading() (overLimit bool) {
	for _, list := range [][]*Entry{x.ended, x.recent, x.inRetryWindow} {
		slices.SortFunc(list, func(a, b *Entry) int { return cmp.Compare(a.ended, b.ended) })
	}
	overLimit = x.bytes > x.limit && len(x.ended) > 0
	if overLimit {
		x.limit = x.bytes * 100 / rejectAbovePercent
	}
	return overLimit
}

// StartTime returns the start of a new run. It is strictly increasing, because it orders lists.
func (x *Catalog) StartTime(now time.Time) time.Time {
	return time.Unix(0, max(now.UnixNano(), x.lastStart+1))
}

// Update follows each change of a run's record.
func (x *Catalog) Update(entry *Entry, rec *state.Record) {
	wasEnded := entry.State.Ended()
	endedAt := entry.ended
	in := x.conversations[entry.Conversation]
	in.count(entry, -1)
	x.accountFor(entry, func() { entry.describe(rec) })
	in.count(entry, 1)
	in.trackApproval(entry)
	x.trackFailure(entry)
	x.passExpectationOn(entry)
	if wasEnded == entry.State.Ended() && endedAt == entry.ended {
		return
	}
	if wasEnded { // it has restarted, or its worker has ended it after a timeout
		for _, list := range []*[]*Entry{&x.ended, &x.inRetryWindow, &x.recent} {
			*list = slices.DeleteFunc(*list, func(other *Entry) bool { return other == entry })
		}
		x.setPastRetryWindow(entry, false)
	}
	if entry.State.Ended() {
		x.noteEnd(in, entry)
		x.Unarchive(entry)
	}
}

func (x *Catalog) setPastRetryWindow(e *Entry, past bool) {
	x.accountFor(e, func() { e.pastRetryWindow = past })
	for _, step := range e.Steps() {
		x.accountFor(step, func() { step.keptForParent = !past })
	}
}

// Hold adds n to the requests in progress that may change an ended run. While there are any, it is
// not archived, and counts as an open step of its parent.
func (x *Catalog) Hold(e *Entry, n int) {
	if e.Deleted {
		e.holders += n
		return
	}
	in := x.conversations[e.Conversation]
	in.count(e, -1)
	e.holders += n
	in.count(e, 1)
}

// IsHeld reports whether a request that may change the ended run is in progress. See Hold.
func (e *Entry) IsHeld() bool { return e.holders > 0 }

// Unarchive records that an ended run is in memory, so that Archive reports it.
func (x *Catalog) Unarchive(e *Entry) { x.recent = append(x.recent, e) }

// Archive calls drop for the ended runs that need not stay in memory any longer. If drop returns
// false, the next call continues with that run.
func (x *Catalog) Archive(now time.Time, drop func(*Entry) bool) {
	for len(x.recent) > 0 && x.recent[0].age(now) > ArchiveAfter && !x.recent[0].IsHeld() {
		if !drop(x.recent[0]) {
			break
		}
		x.recent[0] = nil
		x.recent = x.recent[1:]
		x.opts.Yield()
	}
	for len(x.inRetryWindow) > 0 && x.inRetryWindow[0].age(now) > retryWindow {
		x.setPastRetryWindow(x.inRetryWindow[0], true)
		x.inRetryWindow[0] = nil
		x.inRetryWindow = x.inRetryWindow[1:]
		x.opts.Yield()
	}
}

// Remove drops a run from the catalog. Its steps must go too.
func (x *Catalog) Remove(e *Entry) {
	x.accountFor(e, func() { e.Deleted = true })
	in := x.conversations[e.Conversation]
	in.trackApproval(e)
	x.trackFailure(e)
	in.count(e, -1)
	e.detach()
	earlier := len(startedBefore(in.order, e.Started))
	in.order = deleteAt(in.order, earlier+slices.Index(in.order[earlier:], e))
	delete(in.runs, e.ID)
	if len(in.runs) == 0 {
		delete(x.conversations, e.Conversation)
	}
}

// ConversationsAfter returns the conversations that have a run and a greater id, in no order.
func (x *Catalog) ConversationsAfter(after status.ConversationID) (ids []status.ConversationID) {
	for c := range x.conversations {
		if c > after {
			ids = append(ids, c)
		}
	}
	return ids
}

// Of returns the runs of a conversation.
func (x *Catalog) Of(c status.ConversationID) []*Entry {
	if in := x.conversations[c]; in != nil {
		return slices.Clone(in.order)
	}
	return nil
}
