package latest

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// ErrCannotList means that the directory is not set up to list a user's conversations.
var ErrCannotList = errors.New("the directory cannot list the conversations of a user")

var errStopped = errors.New("the latest feed has stopped")

// Directory decides which conversations a feed contains.
type Directory interface {
	// OfUser returns at most limit conversations of the user, the most relevant first. The
	// error may wrap ErrCannotList; its text is then shown to the client.
	OfUser(ctx context.Context, u status.UserID, limit int) ([]status.ConversationID, error)
	// Admits reports whether the user may see the conversation.
	Admits(ctx context.Context, c status.ConversationID, u status.UserID) (bool, error)
}

// Stream reads stored statuses. *history.Reader implements it.
type Stream interface {
	State(ctx context.Context) (history.State, error)
	Range(ctx context.Context, from uint64) ([]history.Message, error)
	LastOf(ctx context.Context, conversations []status.ConversationID) ([]history.Message, error)
}

// Deps holds the dependencies of a Hub.
type Deps struct {
	// Conn must be allowed to subscribe to all statuses.
	Conn      *nats.Conn
	Stream    Stream
	Directory Directory
	// Cached returns a conversation's owner and members from memory. It is nil for an
	// external directory, where any change may add a conversation to any feed.
	Cached func(status.ConversationID) (owner status.UserID, members []status.UserID)
	// ConfirmedUntil is set for an external directory, which need not report its changes. It returns until
	// when a successful access check that began at the given time is valid.
	ConfirmedUntil func(began time.Time) time.Time
	// Cutoff is set for an external directory, which may report neither a deletion nor the reuse of the id.
	Cutoff cutoff.Lookup
	// Recent returns all conversations of a user from memory, the most recently changed first, and
	// the times of those changes. It replaces Directory.OfUser, and is nil for an external directory.
	Recent func(status.UserID) ([]status.ConversationID, []time.Time)
	// Stored is set if tokens give access to conversations. Feeds then list them from Request.Claim,
	// and Directory is not used.
	Stored StoredFunc
	// DeletedUntil returns the time of an id's last deletion, or zero. Stored requires it.
	DeletedUntil func(status.ConversationID) time.Time
	// WithRuns is runs.Service.Conversations. Stored requires it, and Summaries.
	WithRuns func(context.Context) ([]status.ConversationID, error)
	// Title returns a conversation's title from memory. It may be nil.
	Title func(status.ConversationID) string
	// Summaries is runs.Service.Summaries. It may be nil.
	Summaries func(ctx context.Context, ids []status.ConversationID, previews bool) ([]catalog.Summary, error)
	// Key maps all spellings of an id that the directory treats as equal to one key. Nil
	// means that ids have one spelling.
	Key func(id string) string
	// Await blocks while the node's access data may be stale. It may be nil.
	Await  func(context.Context) error
	Logger *slog.Logger
}

// maxDirectoryCalls limits the concurrent list requests and, separately, the concurrent access
// checks of all feeds, so that an external directory stays available for logins.
const maxDirectoryCalls = 4

// Hub holds the feeds of a node. It is idle while there are none. It is safe for concurrent
// use.
type Hub struct {
	deps         Deps
	lists        *semaphore.Weighted
	checks       fairqueue.Shares[status.ConversationID]
	checkWarning rate.Sometimes
	lastSequence atomic.Uint64
	summaries    summaries
	stored       storedIndex

	upstreamLock *semaphore.Weighted // guards upstream and upstreamRefs; held during stream requests
	upstream     *upstream
	upstreamRefs int

	mu       sync.RWMutex // guards the fields below
	feeds    index[string, *Feed]
	entries  index[status.ConversationID, *entry]
	byKey    index[string, *entry]               // empty without Deps.Key
	ranking  index[status.ConversationID, *Feed] // see Feed.watch
	prefixes index[string, *Feed]                // see Feed.watchPrefixes

	tasks lifecycle.Group
}

// New creates a Hub. It starts no goroutines.
func New(deps Deps) *Hub {
	if deps.Await == nil {
		deps.Await = func(context.Context) error { return nil }
	}
	return &Hub{
		deps: deps, upstreamLock: semaphore.NewWeighted(1),
		lists: semaphore.NewWeighted(maxDirectoryCalls), checks: fairqueue.NewShares[status.ConversationID](maxDirectoryCalls),
		checkWarning: rate.Sometimes{Interval: maxRetryDelay},
		feeds:        index[string, *Feed]{}, entries: index[status.ConversationID, *entry]{}, byKey: index[string, *entry]{},
		ranking: index[status.ConversationID, *Feed]{}, prefixes: index[string, *Feed]{},
		summaries: summaries{wake: make(chan struct{}, 1)},
	}
}

// Stop closes all feeds and returns when their goroutines have ended. It may be called twice.
func (h *Hub) Stop(context.Context) error {
	h.tasks.Stop()
	return nil
}

// Heard returns the highest stream sequence that was passed to feeds. Stream.LastOf must not
// read from a replica that is behind it.
func (h *Hub) Heard() uint64 { return h.lastSequence.Load() }

// Request describes a feed.
type Request struct {
	User status.UserID
	// Claim returns the conversations of the client's current token. It is required with Deps.Stored.
	Claim      func() credential.Conversations
	Categories []status.Category // empty for all
	Limit      int               // maximum number of conversations
}

// Open lists the user's conversations and returns a feed, which sends nothing until Start. ctx
// applies only to this call. The caller must Close the feed.
func (h *Hub) Open(ctx context.Context, req Request, to Sink) (*Feed, error) {
	f := newFeed(h, req, to)
	opened := make(chan error, 1)
	h.mu.Lock()
	if !h.tasks.Go(func() { f.run(opened) }) { // ends with Close or Stop
		h.mu.Unlock()
		return nil, errStopped
	}
	h.feeds.add(h.key(string(req.User)), f)
	h.mu.Unlock()

	stop := context.AfterFunc(ctx, f.Close)
	err := <-opened
	if !stop() {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Changed reports a directory change of a conversation, a user or, if both are empty,
// everything. When it returns, the affected statuses are held back until access is confirmed.
func (h *Hub) Changed(c status.ConversationID, u status.UserID) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if len(h.feeds) == 0 {
		return
	}
	if c != "" {
		h.conversationChangedLocked(c)
	}
	if u != "" {
		for _, f := range h.feeds[h.key(string(u))] {
			f.recheck(true)
		}
	}
	if c == "" && u == "" {
		h.eachFeedLocked((*Feed).holdAll)
	}
}

func (h *Hub) conversationChangedLocked(c status.ConversationID) {
	affected := h.entries[c]
	if h.deps.Key != nil {
		affected = h.byKey[h.key(string(c))]
	}
	if h.usesClaims() { // the only change is a deletion
		for _, e := range affected {
			e.feed.hold(e)
			e.feed.reload(e)
		}
		return
	}
	for _, e := range affected {
		e.feed.hold(e)
	}
	if h.deps.Cached == nil {
		h.eachFeedLocked((*Feed).relistSoon)
		return
	}
	owner, members := h.deps.Cached(c)
	for _, u := range append([]status.UserID{owner}, members...) {
		for _, f := range h.feeds[h.key(string(u))] {
			f.noteActivity(c, false)
			f.relistSoon()
		}
	}
}

func (h *Hub) eachFeedLocked(do func(*Feed)) {
	for _, feeds := range h.feeds {
		for _, f := range feeds {
			do(f)
		}
	}
}

// dispatch passes a status to the feeds that contain its conversation.
func (h *Hub) dispatch(subject string, sequence uint64, header headers, data []byte) {
	h.lastSequence.Store(max(h.lastSequence.Load(), sequence)) // update first, so that a feed that misses the status loads it
	c, _ := status.ConversationOf(subject)
	h.mu.RLock()
	defer h.mu.RUnlock()
	h.noteStoredLocked(c)
	entries := h.entries[c]
	if len(entries) == 0 && len(h.ranking[c]) == 0 {
		return
	}
	u := newUpdate(subject, sequence, header, data)
	if u == nil {
		return
	}
	for _, f := range h.ranking[c] {
		f.noteActivity(c, u.isEvent)
	}
	if !u.isPlain() && len(entries) > 0 {
		h.requestSummary(c, u.isEvent)
	}
	deletion := u.reportsDeletion()
	for _, e := range entries {
		if deletion {
			e.feed.reload(e)
		}
		e.feed.offer(e, u)
	}
}

func (h *Hub) requestSummary(c status.ConversationID, urgent bool) {
	if h.deps.Summaries != nil {
		h.summaries.request(c, urgent)
	}
}

// reset makes all feeds read their statuses again, because the stream was replaced.
func (h *Hub) reset() {
	h.stored.reset()
	h.mu.RLock()
	defer h.mu.RUnlock()
	h.eachFeedLocked((*Feed).reset)
}

// Restored drops the statuses that wait for a check, because a restore may have undone them. The feeds read
// the others again when the next check of the stream shows the restore.
func (h *Hub) Restored() {
	h.mu.RLock()
	defer h.mu.RUnlock()
	h.eachFeedLocked((*Feed).reloadHeld)
}

func (h *Hub) cutoffOf(c status.ConversationID) cutoff.Cutoff {
	if h.deps.Cutoff == nil {
		return cutoff.Cutoff{}
	}
	return h.deps.Cutoff(c)
}

func (h *Hub) key(id string) string {
	if h.deps.Key == nil {
		return id
	}
	return h.deps.Key(id)
}

// link starts passing statuses and changes to the entries.
func (h *Hub) link(entries []*entry) {
	if len(entries) == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range entries {
		h.entries.add(e.id, e)
		h.requestSummary(e.id, true)
		if h.deps.Key != nil {
			h.byKey.add(e.key, e)
		}
	}
}

// unlink reverses link.
func (h *Hub) unlink(entries ...*entry) {
	if len(entries) == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range entries {
		h.entries.remove(e.id, e)
		h.byKey.remove(e.key, e)
	}
}

func (h *Hub) removeFeed(f *Feed) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.feeds.remove(h.key(string(f.req.User)), f)
	if len(h.feeds) == 0 { // maps never shrink
		h.feeds = index[string, *Feed]{}
		h.entries = index[status.ConversationID, *entry]{}
		h.byKey = index[string, *entry]{}
		h.ranking = index[status.ConversationID, *Feed]{}
		h.prefixes = index[string, *Feed]{}
	}
}

// index maps a key to several values.
type index[K, V comparable] map[K][]V

func (x index[K, V]) add(k K, v V) { x[k] = append(x[k], v) }

func (x index[K, V]) remove(k K, v V) {
	x[k] = slices.DeleteFunc(x[k], func(other V) bool { return other == v })
	if len(x[k]) == 0 {
		delete(x, k)
	}
}
