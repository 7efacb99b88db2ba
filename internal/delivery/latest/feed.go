package latest

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/status"
)

const (
	// Interval is the minimum time between two statuses of one conversation, except for errors
	// and urgent statuses.
	Interval = 250 * time.Millisecond
	// maxQueued limits the errors and urgent statuses queued for one conversation while its
	// access is checked. The oldest are dropped.
	maxQueued = 64
	// backpressureRetry is the delay before a feed tries again when its client's send queue is
	// filling up.
	backpressureRetry = 20 * time.Millisecond
)

// Sink receives the events of a feed. Its methods must not block, and the only Feed method that
// they may call is Close.
type Sink interface {
	// Send is called for one event at a time.
	Send(Event)
	// HasRoom returns false while the client is behind. Statuses are then conflated for longer.
	HasRoom() bool
	// MayReceive reports whether the client's grant allows the subject.
	MayReceive(subject string) bool
}

// RunViewer is an optional interface of a Sink. A feed without it shows no runs.
type RunViewer interface {
	// MaySeeRuns reports whether the grant hides nothing of the conversation.
	MaySeeRuns(status.ConversationID) bool
}

// Feed is one subscriber's latest feed. It is safe for concurrent use.
type Feed struct {
	hub      *Hub
	req      Request
	sink     Sink
	ctx      context.Context // canceled by Close
	cancel   context.CancelFunc
	started  chan struct{}
	wake     chan struct{}                  // signals work for refresh
	watched  map[status.ConversationID]bool // see watch; used only by the feed's goroutine
	named    []status.ConversationID        // the ids in the claim at the last listing; likewise
	prefixes []string                       // see watchPrefixes; likewise
	checks   sync.WaitGroup                 // see check

	mu          sync.Mutex // guards the fields below and those of the entries
	entries     map[status.ConversationID]*entry
	waiting     map[*entry]struct{}                 // entries with a status to send when the timer fires
	activity    map[status.ConversationID]*activity // nil unless the feed is ranked
	unannounced int                                 // entries for which no event has been sent yet
	relist      bool                                // the list of conversations may have changed
	truncated   bool
	ready       bool // the client has a ready event with the current value of truncated
	resets      int
	timer       *time.Timer
	timerDue    time.Time // zero if the timer is not running
}

// entry is one conversation of a feed.
type entry struct {
	feed *Feed
	id   status.ConversationID
	key  string // see Deps.Key

	queue          []*update     // unsent; all but the last are immediate
	sequence       uint64        // sequence of the newest status that was queued
	nextSendAt     time.Time     // when the next ordinary status may be sent
	confirmedUntil time.Time     // see Deps.ConfirmedUntil; zero without it
	deletion       cutoff.Cutoff // the conversation's cutoff at the last check
	retryAt        time.Time     // when a failed check may be repeated
	retryDelay     time.Duration // zero unless the last check failed
	changes        uint32        // counts check requests, to detect an outdated result
	unchecked      bool          // access needs to be checked
	checking       bool          // a check is running, or waits for its turn
	held           bool          // nothing is sent until access is confirmed
	loaded         bool          // the last stored status was read
	announced      bool          // an event has been sent for the conversation
	removed        bool
	details
}

func newFeed(h *Hub, req Request, to Sink) *Feed {
	f := &Feed{
		hub: h, req: req, sink: to, started: make(chan struct{}), wake: make(chan struct{}, 1),
		entries: map[status.ConversationID]*entry{}, waiting: map[*entry]struct{}{},
	}
	f.ctx, f.cancel = context.WithCancel(h.tasks.Context())
	return f
}

// Start starts sending events. Call it once.
func (f *Feed) Start() { close(f.started) }

// Close ends the feed. It does not wait, and may be called twice.
func (f *Feed) Close() { f.cancel() }

// Recheck checks access to all conversations again, without pausing the feed.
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

// holdAll pauses every conversation. The access check of an idle conversation is deferred until
// it has a status to send, and a new listing shows which conversations are gone. An external
// directory would otherwise get one query per conversation.
func (f *Feed) holdAll() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.entries {
		e.holdUntilNeeded()
	}
	f.relist = true
	f.signal()
}

// holdUntilNeeded pauses the entry, and requests a check only if it has something to send.
func (e *entry) holdUntilNeeded() {
	e.changes++
	e.held = true
	e.unchecked = e.unchecked || !e.loaded || !e.announced || len(e.queue) > 0
}

func (e *entry) isOverdue() bool {
	return !e.confirmedUntil.IsZero() && time.Now().After(e.confirmedUntil)
}

func (f *Feed) hold(e *entry) {
	f.mu.Lock()
	defer f.mu.Unlock()
	e.requestCheck(true)
	f.signal()
}

func (e *entry) requestCheck(hold bool) {
	e.changes++
	e.unchecked = true
	e.retryAt = time.Time{}
	e.held = e.held || hold
	e.outdated = true // the title or the grant may have changed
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
		e.unload()
		f.hub.requestSummary(e.id, true)
	}
	for _, a := range f.activity {
		*a = activity{waiting: a.waiting} // its time may be that of a lost status
		f.relist = true
	}
	f.relist = f.relist || f.hub.usesClaims()
	f.signal()
}

// reload reads a conversation's statuses again, because some were deleted.
func (f *Feed) reload(e *entry) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reloadLocked(e)
}

// reloadHeld reloads the entries whose statuses wait for a check.
func (f *Feed) reloadHeld() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.entries {
		if e.held && len(e.queue) > 0 {
			f.reloadLocked(e)
		}
	}
}

func (f *Feed) reloadLocked(e *entry) {
	f.resets++
	e.unload()
	e.outdated = true
	f.signal()
}

func (e *entry) unload() {
	e.queue = nil
	e.sequence = 0
	e.loaded = false
	e.plain = nil
	e.plainLine = ""
	e.plainSeq = 0
	e.unchecked = e.unchecked || e.held
}

func (f *Feed) signal() {
	pause.Wake(f.wake)
}

func (f *Feed) selects(u *update) bool {
	return len(f.req.Categories) == 0 || slices.Contains(f.req.Categories, u.category)
}

// offer queues a live status and sends it if it is due. One of another category can only change
// the preview.
func (f *Feed) offer(e *entry, u *update) {
	relevant := f.selects(u) || u.isPlain()
	if !relevant || !f.sink.MayReceive(u.subject) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.selects(u) {
		e.push(u)
	} else {
		e.notePlain(u)
		e.outdated = true
	}
	f.sendLocked(e)
	f.sendReadyLocked()
}

// push queues a status, replacing an unsent ordinary one.
func (e *entry) push(u *update) {
	if u.sequence <= e.sequence {
		return
	}
	e.sequence = u.sequence
	switch n := len(e.queue); {
	case n > 0 && !e.queue[n-1].immediate:
		e.notePlain(e.queue[n-1])
		e.queue = e.queue[:n-1]
	case n == maxQueued:
		e.queue = slices.Delete(e.queue, 0, 1)
	}
	e.queue = append(e.queue, u)
}

// sendLocked sends the entry's statuses that are due, and schedules the rest.
func (f *Feed) sendLocked(e *entry) {
	delete(f.waiting, e)
	if !e.held && e.isOverdue() {
		e.holdUntilNeeded()
		f.signal()
	}
	if e.held && !e.unchecked && (len(e.queue) > 0 || e.outdated) { // see holdAll
		e.unchecked = true
		f.signal()
	}
	if e.held || !e.summarized || e.removed || f.ctx.Err() != nil {
		return
	}
	if !f.admittedByCache(e.id) { // a change of the directory or the token is about to be reported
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
		e.nextChangeAt = e.nextSendAt
		e.notePlain(u)
		details, _ := f.takeDetailsLocked(e)
		f.announceLocked(e, u.event(details))
	}
	switch {
	case !e.loaded:
	case e.announced && !e.outdated:
	case !e.announced:
		details, _ := f.takeDetailsLocked(e)
		f.announceLocked(e, conversationEvent(TypeEmpty, e.id, details))
	case !e.urgent && now.Before(e.nextChangeAt):
		f.sendAtLocked(e, e.nextChangeAt)
	case !f.sink.HasRoom():
		f.sendAtLocked(e, now.Add(backpressureRetry))
	default:
		if details, changed := f.takeDetailsLocked(e); changed {
			e.nextChangeAt = now.Add(Interval)
			f.sink.Send(conversationEvent(TypeChanged, e.id, details))
		}
	}
}

func (f *Feed) admittedByCache(c status.ConversationID) bool {
	if f.hub.usesClaims() {
		return f.req.Claim().Admits(c, f.hub.deps.DeletedUntil(c))
	}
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

// flush sends the statuses that are due.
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
	e.removed = true
	e.queue = nil
	e.plain = nil
	delete(f.entries, e.id)
	delete(f.waiting, e)
	if e.announced {
		f.sink.Send(conversationEvent(TypeRemoved, e.id, ""))
	} else {
		f.unannounced--
	}
}
