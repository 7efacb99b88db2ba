package checkpoint

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/filter"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// Key identifies a resumable connection across reconnects.
type Key struct {
	User status.UserID
	Name string
}

// Length limits of a resumable name, in bytes.
const (
	MinNameBytes = 20
	MaxNameBytes = 128
)

// Resumable reports whether a connection name looks like a unique id: 20 to 128 printable ASCII
// characters without spaces. Ordinary program names are shorter or contain spaces.
func Resumable(name string) bool {
	if len(name) < MinNameBytes || len(name) > MaxNameBytes {
		return false
	}
	for i := range len(name) {
		if name[i] <= ' ' || name[i] > '~' {
			return false
		}
	}
	return true
}

// Checkpoint is the delivery position of a connection's subscriptions to one subject.
type Checkpoint struct {
	Place streampos.Position
	// Filter is the filter that the subscriptions requested.
	Filter filter.Filter
	// Subscriptions is the number of subscriptions that the connection had to the subject. That
	// many can resume.
	Subscriptions int32
	// HighestID is the highest id of those subscriptions, or 0 if unknown. NATS clients count their
	// ids up, and keep them when they reconnect.
	HighestID uint32
	// AtHistoryStart is true if the subscription began with the history, and the client has not
	// acknowledged its first status. The client then still lacks the history that precedes Place.
	AtHistoryStart bool

	historyBegan uint64 // the sequence that the subscription's history preceded, or 0; see history_start.go
}

// Lower moves c back so that it skips nothing that other still has to receive.
func (c *Checkpoint) Lower(other Checkpoint) {
	c.Place = streampos.Lower(c.Place, other.Place)
	c.Filter = filter.Common(c.Filter, other.Filter)
	c.AtHistoryStart = c.AtHistoryStart || other.AtHistoryStart
	c.HighestID = max(c.HighestID, other.HighestID)
	c.historyBegan = max(c.historyBegan, other.historyBegan)
}

// raise moves c forward to what the same client has acknowledged in either checkpoint.
func (c *Checkpoint) raise(other Checkpoint) {
	c.HighestID = max(c.HighestID, other.HighestID)
	c.historyBegan = max(c.historyBegan, other.historyBegan)
	switch {
	case c.AtHistoryStart == other.AtHistoryStart:
		c.Place = streampos.Higher(c.Place, other.Place)
	case c.AtHistoryStart: // other is later, although it may lie within the history
		c.Place = other.Place
		c.AtHistoryStart = false
	}
}

func (c Checkpoint) equal(other Checkpoint) bool {
	return c.Subscriptions == other.Subscriptions &&
		c.HighestID == other.HighestID &&
		c.Filter == other.Filter &&
		c.AtHistoryStart == other.AtHistoryStart &&
		c.Place.Equal(other.Place)
}

// timedCheckpoint is a Checkpoint with an expiry time, which is zero while its connection is
// open.
type timedCheckpoint struct {
	Checkpoint
	expiresAt time.Time
}

func (c timedCheckpoint) hasExpired(now time.Time) bool {
	return !c.expiresAt.IsZero() && !c.expiresAt.After(now)
}

// Stats holds a Store's current size and its counters since it was created.
type Stats struct {
	Keys      int    // current keys, of open and closed connections
	Away      int    // keys without an open connection
	Bytes     int    // estimated memory of all checkpoints
	Forgotten uint64 // keys evicted early because of a limit
	Refused   uint64 // connections and subscriptions denied a checkpoint because of a limit
}

// Store holds the checkpoints of one process. It is safe for concurrent use, and makes no
// external calls while it holds its lock.
type Store struct {
	opts          Options
	awaitMajority func(context.Context, time.Time) error // may be nil

	mu                 sync.Mutex // guards the fields below and those of each entry and Holder
	entries            map[Key]*entry
	disconnected       expiryQueue // entries without an open connection
	disconnectedByUser map[status.UserID]map[*entry]struct{}
	urgent             map[Key]struct{}     // keys with a subject that has never been written
	pendingBroadcasts  map[Key][]string     // keys to broadcast, with the ids of connections that closed without checkpoints
	evicted            map[Key]struct{}     // evicted keys whose deletion has not been written
	heartbeats         map[string]time.Time // the last one of each node
	sockets            socketTable
	clustered          bool
	version            int64 // version of the last record; increases across restarts
	stats              Stats

	urgentSignal    chan struct{} // signaled when a key is added to urgent
	broadcastSignal chan struct{} // signaled when a key is added to pendingBroadcasts
}

// entry is the state of one key.
type entry struct {
	key     Key
	holders []*Holder

	// closedCheckpoints holds the lowest checkpoints of the key's closed connections, and
	// closedCount their number. Each of them may resume once.
	closedCheckpoints map[string]timedCheckpoint
	closedCount       int
	closedIDs         []string  // ids of the closed connections, if known
	predecessors      []string  // ids of the latest connections that they took over
	unclaimedUntil    time.Time // see limitUnclaimedLocked; may be zero

	remote map[string]*remoteState // by node; may be nil

	// These apply while there is no holder.
	isQueued   bool // in Store.disconnected
	expiresAt  time.Time
	queueIndex int32

	dirty  bool // changed since the last write
	stored bool // the stream has checkpoints for this key
}

// New returns an empty Store.
func New(opts Options) (*Store, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	return &Store{
		opts:               options.Fill(opts, DefaultOptions()),
		entries:            map[Key]*entry{},
		disconnectedByUser: map[status.UserID]map[*entry]struct{}{},
		urgent:             map[Key]struct{}{},
		pendingBroadcasts:  map[Key][]string{},
		evicted:            map[Key]struct{}{},
		heartbeats:         map[string]time.Time{},
		sockets:            socketTable{byKey: map[Key]*socketEntry{}, byUser: map[status.UserID][]*socketEntry{}},
		version:            time.Now().UnixMicro(),
		urgentSignal:       make(chan struct{}, 1),
		broadcastSignal:    make(chan struct{}, 1),
	}, nil
}

// Stats returns the current statistics.
func (s *Store) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expireLocked(time.Now())
	st := s.stats
	st.Keys = len(s.entries)
	st.Away = len(s.disconnected)
	st.Bytes += s.sockets.bytes
	return st
}

// Open registers a connection and returns its Holder. The connection inherits the checkpoints
// of the key's closed connections and those reported by other nodes. It also gets a copy of the
// checkpoints of the key's open connections, because the client may have reconnected before its
// old connection was seen to close, or two tabs may share a name. Open returns nil if the store
// is full; the connection is then not resumable.
func (s *Store) Open(key Key) *Holder {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expireLocked(now)
	e := s.entries[key]
	if e == nil {
		e = s.addLocked(key)
	}
	h := &Holder{store: s, entry: e, id: newID(), active: map[string]timedCheckpoint{}, inherited: map[string]timedCheckpoint{}, resuming: map[string]timedCheckpoint{}}
	s.expireClosedLocked(e, now)
	older := e.holders
	localIDs := slices.Concat(e.predecessors, e.closedIDs)
	var rivals []*Holder
	for _, other := range older {
		if other.superseded.Load() {
			continue // a newer connection, here or on another node, has its checkpoints
		}
		s.mergeLocked(h.inherited, other.checkpointsLocked(now))
		localIDs = append(append(localIDs, other.predecessors...), other.id)
		rivals = append(rivals, other)
	}
	multipleTabs := len(rivals)+e.closedCount > 1
	s.mergeLocked(h.inherited, e.closedCheckpoints)
	s.removeDisconnectedLocked(e)
	hasOtherTab := h.inheritRemoteLocked(localIDs, multipleTabs, now)
	mayLeaveClosed := hasOtherTab && e.closedCount > 0
	if !multipleTabs && !mayLeaveClosed {
		h.predecessors = latestIDs(append(localIDs, h.predecessors...))
	}
	switch {
	case len(rivals) > 0 && e.closedCount > 0:
		h.rivals = rivals
	case mayLeaveClosed && e.closedCount == 1:
		s.limitUnclaimedLocked(e)
	default:
		s.claimClosedLocked(e)
	}
	e.holders = append(e.holders[:len(older):len(older)], h)
	if !s.evictToFitLocked() {
		s.stats.Refused++
		s.clearLocked(h.inherited)
		e.holders = older
		s.retainOrDropLocked(e, now)
		return nil
	}
	for _, other := range rivals {
		other.superseded.Store(true)
		other.probeLocked()
	}
	if len(h.inherited) > 0 {
		e.dirty = true
	}
	return h
}

// Subjects returns, in no particular order, the subjects that a new connection with this key
// could resume. It does not modify the store.
func (s *Store) Subjects(key Key) []string {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[key]
	if e == nil {
		return nil
	}
	known := map[string]struct{}{}
	collect := func(checkpoints map[string]timedCheckpoint) {
		for subject, cp := range checkpoints {
			if !cp.hasExpired(now) {
				known[subject] = struct{}{}
			}
		}
	}
	collect(e.closedCheckpoints)
	for _, other := range e.remote {
		collect(other.checkpoints)
	}
	for _, h := range e.holders {
		collect(h.active)
		collect(h.inherited)
		collect(h.resuming)
	}
	return slices.Collect(maps.Keys(known))
}

// Places returns the lowest position of each subject over the checkpoints of recently closed
// connections.
func (s *Store) Places() map[string]streampos.Position {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expireLocked(now)
	all := map[string]streampos.Position{}
	for _, e := range s.disconnected {
		if !e.closedRecently(now) {
			continue
		}
		for subject, cp := range e.closedCheckpoints {
			switch existing, ok := all[subject]; {
			case !cp.expiresAt.After(now):
			case ok:
				all[subject] = streampos.Lower(existing, cp.Place)
			default:
				all[subject] = cp.Place
			}
		}
	}
	return all
}

func (s *Store) addLocked(key Key) *entry {
	e := &entry{key: key, closedCheckpoints: map[string]timedCheckpoint{}}
	if _, ok := s.evicted[key]; ok { // the new entry's record replaces the old one
		delete(s.evicted, key)
		e.stored = true
		e.dirty = true
	}
	s.entries[key] = e
	s.stats.Bytes += e.baseBytes()
	return e
}

// claimClosedLocked records that one of the closed connections has resumed. After the last one,
// their checkpoints are cleared.
func (s *Store) claimClosedLocked(e *entry) {
	e.closedCount--
	if e.closedCount <= 0 {
		s.clearClosedLocked(e)
		return
	}
	e.closedIDs = slices.Clip(e.closedIDs[:min(len(e.closedIDs), e.closedCount)])
	s.limitUnclaimedLocked(e)
}

func (s *Store) clearClosedLocked(e *entry) {
	s.clearLocked(e.closedCheckpoints)
	e.closedCount = 0
	e.unclaimedUntil = time.Time{}
	e.closedIDs = nil
	e.predecessors = nil
}

// dropLocked removes an entry that has no holders.
func (s *Store) dropLocked(e *entry) {
	s.removeDisconnectedLocked(e)
	s.clearLocked(e.closedCheckpoints)
	for node := range e.remote {
		s.deleteRemoteLocked(e, node)
	}
	s.stats.Bytes -= e.baseBytes()
	delete(s.entries, e.key)
	delete(s.urgent, e.key)
}

// mergeLocked merges src into dst. If both have a subject, the result has the lower position,
// the later expiry and the larger number of subscriptions.
func (s *Store) mergeLocked(dst, src map[string]timedCheckpoint) {
	for subject, cp := range src {
		if existing, ok := dst[subject]; ok {
			cp.Lower(existing.Checkpoint)
			cp.Subscriptions = max(cp.Subscriptions, existing.Subscriptions)
			if existing.expiresAt.After(cp.expiresAt) {
				cp.expiresAt = existing.expiresAt
			}
		}
		s.putLocked(dst, subject, cp)
	}
}

func (s *Store) putLocked(dst map[string]timedCheckpoint, subject string, cp timedCheckpoint) {
	s.deleteLocked(dst, subject)
	dst[subject] = cp
	s.stats.Bytes += sizeOf(subject, cp)
}

func (s *Store) deleteLocked(m map[string]timedCheckpoint, subject string) {
	if cp, ok := m[subject]; ok {
		s.stats.Bytes -= sizeOf(subject, cp)
		delete(m, subject)
	}
}

func (s *Store) clearLocked(checkpoints map[string]timedCheckpoint) {
	for subject := range checkpoints {
		s.deleteLocked(checkpoints, subject)
	}
}

// Estimated memory of a key, a checkpoint and a position, excluding their strings.
const (
	entryBytes      = 512
	checkpointBytes = 128
	positionBytes   = 48
)

func (e *entry) baseBytes() int { return entryBytes + len(e.key.User) + len(e.key.Name) }

func sizeOf(subject string, cp timedCheckpoint) int {
	n := checkpointBytes + len(subject) + len(cp.Place.Epoch)
	for seen := range cp.Place.Seen {
		n += positionBytes + len(seen)
	}
	return n
}
