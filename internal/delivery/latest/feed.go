package latest

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	// Interval is the least time between two statuses of one conversation, except for
	// errors and urgent statuses.
	Interval = 250 * time.Millisecond
	// maxQueued bounds the errors and urgent statuses that one conversation keeps while its
	// access is checked. The oldest are dropped.
	maxQueued = 64
	// roomRetry is how soon a feed tries again when its client's send queue is filling up.
	backpressureRetry = 20 * time.Millisecond
)

// Sink takes the events of a feed. Its methods must not block, and of the feed's methods
// they may call only Close.
type Sink interface {
	// Send is called for one event at a time.
	Send(Event)
	// HasRoom is false while the client is behind. Statuses are then conflated for longer.
	HasRoom() bool
	// MayReceive is false for a subject that the client's grant denies.
	MayReceive(subject string) bool
}

// Feed is one subscriber's feed. Safe for concurrent use.
type Feed struct {
	hub     *Hub
	req     Request
	sink    Sink
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	started chan struct{}
	wake    chan struct{} // there is work for refresh

	mu          sync.Mutex // guards what follows, and the entries
	entries     map[status.ConversationID]*entry
	waiting     map[*entry]struct{} // have a status to send when the timer fires
	unannounced int                 // entries of which the client has no event yet
	relist      bool                // the list of conversations may have changed
	truncated   bool
	ready       bool // the client has a ready event with the current value of truncated
	resets      int
	timer       *time.Timer
	timerDue    time.Time // of the timer; zero if it is not running
}

// entry is one conversation of a feed.
type entry struct {
	feed *Feed
	id   status.ConversationID
	key  string // see Deps.Key

	queue      []*update // unsent; all but the last are immediate
	sequence   uint64    // of the newest status that was queued
	nextSendAt time.Time // when the next ordinary status may be sent
	changes    uint32    // counts requests for a check, to recognize an outdated answer
	unchecked  bool      // access is to be checked
	held       bool      // nothing is sent until access is confirmed
	loaded     bool      // the last stored status was read
	announced  bool      // the client knows the conversation
	removed    bool
}

func newFeed(h *Hub, req Request, to Sink) *Feed {
	f := &Feed{
		hub: h, req: req, sink: to, started: make(chan struct{}), wake: make(chan struct{}, 1),
		entries: map[status.ConversationID]*entry{}, waiting: map[*entry]struct{}{},
	}
	f.ctx, f.cancel = context.WithCancel(h.tasks.Context())
	return f
}

// Start begins to send events. Call it once.
func (f *Feed) Start() { close(f.started) }

// Close ends the feed. It does not wait, and may be called twice.
func (f *Feed) Close() { f.cancel() }

// Recheck asks the directory about all conversations again, without pausing the feed.
func (f *Feed) Recheck() { f.recheck(false) }

func (f *Feed) recheck(hold bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.entries {
		e.requestCheck(hold)
	}
	f.relist = true
	f.signal()
}

// holdAll holds back every conversation, but leaves the check of an idle one until it has a
// status to send; the list shows which are gone. A directory that polls reports a change of
// everything every few seconds, and must not get a query per conversation each time.
func (f *Feed) holdAll() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.entries {
		e.changes++
		e.held, e.unchecked = true, e.unchecked || !e.loaded || !e.announced || len(e.queue) > 0
	}
	f.relist = true
	f.signal()
}

func (f *Feed) hold(e *entry) {
	f.mu.Lock()
	defer f.mu.Unlock()
	e.requestCheck(true)
	f.signal()
}

func (e *entry) requestCheck(hold bool) {
	e.changes++
	e.unchecked, e.held = true, e.held || hold
}

func (f *Feed) relistSoon() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.relist = true
	f.signal()
}

func (f *Feed) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.resets++
	for _, e := range f.entries {
		e.queue, e.sequence, e.loaded = nil, 0, false
		e.unchecked = e.unchecked || e.held
	}
	f.signal()
}

func (f *Feed) signal() {
	pause.Wake(f.wake)
}

func (f *Feed) wants(u *update) bool {
	return (len(f.req.Categories) == 0 || slices.Contains(f.req.Categories, u.category)) && f.sink.MayReceive(u.subject)
}

// offer takes a live status.
func (f *Feed) offer(e *entry, u *update) {
	if !f.wants(u) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	e.push(u)
	f.sendLocked(e)
	f.sendReadyLocked()
}

// push queues a status in place of an ordinary one that is still unsent.
func (e *entry) push(u *update) {
	if u.sequence <= e.sequence {
		return
	}
	e.sequence = u.sequence
	switch n := len(e.queue); {
	case n > 0 && !e.queue[n-1].immediate:
		e.queue = e.queue[:n-1]
	case n == maxQueued:
		e.queue = slices.Delete(e.queue, 0, 1)
	}
	e.queue = append(e.queue, u)
}

// sendLocked sends what is due of the entry, and schedules the rest.
func (f *Feed) sendLocked(e *entry) {
	delete(f.waiting, e)
	if e.held && !e.unchecked && len(e.queue) > 0 { // see holdAll
		e.unchecked = true
		f.signal()
	}
	if e.held || e.removed || f.ctx.Err() != nil {
		return
	}
	if !f.admittedByCache(e.id) { // the change is about to be reported
		e.requestCheck(true)
		f.signal()
		return
	}
	now := time.Now()
	for len(e.queue) > 0 {
		u := e.queue[0]
		switch live := u.immediate && e.announced; { // stored errors must not flood a new client
		case !u.immediate && now.Before(e.nextSendAt):
			f.sendAtLocked(e, e.nextSendAt)
			return
		case !live && !f.sink.HasRoom():
			f.sendAtLocked(e, now.Add(backpressureRetry))
			return
		}
		e.queue = slices.Delete(e.queue, 0, 1)
		e.nextSendAt = now.Add(Interval)
		f.announceLocked(e, u.event())
	}
	if e.loaded && !e.announced {
		f.announceLocked(e, conversationEvent(TypeEmpty, e.id))
	}
}

func (f *Feed) admittedByCache(c status.ConversationID) bool {
	if f.hub.deps.Cached == nil {
		return true
	}
	owner, members := f.hub.deps.Cached(c)
	return owner == f.req.User || slices.Contains(members, f.req.User)
}

func (f *Feed) announceLocked(e *entry, event Event) {
	f.sink.Send(event)
	if !e.announced {
		e.announced = true
		f.unannounced--
	}
}

func (f *Feed) sendReadyLocked() {
	if f.ready || f.unannounced > 0 || f.ctx.Err() != nil {
		return
	}
	f.ready = true
	f.sink.Send(readyEvent(f.truncated, f.req.Limit))
}

func (f *Feed) sendAtLocked(e *entry, at time.Time) {
	f.waiting[e] = struct{}{}
	if !f.timerDue.IsZero() && !at.Before(f.timerDue) {
		return
	}
	f.timerDue = at
	if f.timer == nil {
		f.timer = time.AfterFunc(time.Until(at), f.flush)
	} else {
		f.timer.Reset(time.Until(at))
	}
}

// flush sends the statuses whose time has come.
func (f *Feed) flush() {
	if f.hub.deps.Await(f.ctx) != nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.timerDue = time.Time{}
	for _, e := range slices.Collect(maps.Keys(f.waiting)) {
		f.sendLocked(e)
	}
	f.sendReadyLocked()
}

// removeLocked drops the entry with its unsent statuses. The caller unlinks it.
func (f *Feed) removeLocked(e *entry) {
	e.removed, e.queue = true, nil
	delete(f.entries, e.id)
	delete(f.waiting, e)
	if e.announced {
		f.sink.Send(conversationEvent(TypeRemoved, e.id))
	} else {
		f.unannounced--
	}
}
