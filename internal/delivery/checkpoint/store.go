package checkpoint

import (
	"container/list"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/filter"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// Key names a resumable connection over its reconnects.
type Key struct {
	User status.UserID
	Name string
}

// Bounds of a name, in bytes.
const (
	MinNameBytes = 20
	MaxNameBytes = 128
)

// Resumable is true for a name that is taken for a unique id: 20 to 128 printable
// ASCII characters without a space. A program's name has fewer, or spaces in it.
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

// Mark is how far the subscriptions of one subject are.
type Checkpoint struct {
	Place streampos.Position
	// Subscriptions is how many of the connection had the subject: as many resume.
	Subscriptions int
	// Filter is what the subscriptions asked to skip.
	Filter filter.Filter
}

// Lower moves m back so that it skips nothing that other still has to receive.
func (m *Checkpoint) Lower(other Checkpoint) {
	m.Place, m.Filter = streampos.Lower(m.Place, other.Place), filter.Common(m.Filter, other.Filter)
}

// spot is a mark and until when it may be taken over; the zero time while the
// connection that it belongs to is open.
type timedCheckpoint struct {
	Checkpoint
	expiresAt time.Time
}

// Stats counts what a Store holds now, and what it did since it was made.
type Stats struct {
	Keys      int    // keys known now, of open and of ended connections
	Away      int    // of these, without an open connection
	Bytes     int    // estimate of the memory that all marks take now
	Forgotten uint64 // keys given up before their time, because there was no room
	Refused   uint64 // connections and subscriptions that got no mark, because there was no room
}

// Store holds the marks of one process. Safe for concurrent use. It calls nobody
// while it holds its lock.
type Store struct {
	opts Options

	mu                 sync.Mutex // guards what follows, and the fields of each entry and Holder
	entries            map[Key]*entry
	disconnected       *list.List                            // of the *entry without an open connection, which ended first in front
	disconnectedByUser map[status.UserID]map[*entry]struct{} // those away, by user
	urgent             map[Key]struct{}                      // have a subject of which the stream knows nothing
	pendingBroadcasts  map[Key][]string                      // other nodes are to hear of them at once, and of connections that have left nothing
	clustered          bool                                  // there are other nodes
	version            int64                                 // of the last record; goes on over restarts
	stats              Stats

	urgentSignal    chan struct{} // holds a value when begun may have keys
	broadcastSignal chan struct{} // likewise telling
}

// entry is what belongs to one key.
type entry struct {
	key     Key
	holders []*Holder

	// Of connections that have ended: the lower marks of all, and how many
	// connections there were. Each may be back once.
	closedCheckpoints map[string]timedCheckpoint
	closedCount       int
	closedIDs         []string // their ids, as far as known
	predecessors      []string // those that they have followed, the last ones

	remote map[string]*remoteState // by node; nil for none

	listElem  *list.Element // in Store.away, while there is no holder
	expiresAt time.Time     // when it is forgotten, while parked

	dirty     bool      // the stream does not have it as it is
	stored    bool      // the stream has marks of it
	writtenAt time.Time // when it was last written
}

// New returns a Store that knows nobody.
func New(opts Options) (*Store, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	return &Store{
		opts:               options.Fill(opts, DefaultOptions()),
		entries:            map[Key]*entry{},
		disconnected:       list.New(),
		disconnectedByUser: map[status.UserID]map[*entry]struct{}{},
		urgent:             map[Key]struct{}{},
		pendingBroadcasts:  map[Key][]string{},
		version:            time.Now().UnixMicro(),
		urgentSignal:       make(chan struct{}, 1),
		broadcastSignal:    make(chan struct{}, 1),
	}, nil
}

// Stats returns the counts of now.
func (s *Store) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expireLocked(time.Now())
	st := s.stats
	st.Keys, st.Away = len(s.entries), s.disconnected.Len()
	return st
}

// Open enters a connection. It gets the marks that are away under its key, and a
// copy of those that open connections of the key hold: the browser may have come
// back before the end of its old connection was seen, or there are two of the same
// name; so it does with what other nodes know. It is nil when there is no room: then the connection is not resumable.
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
	older, localIDs, tabs := e.holders, slices.Concat(e.predecessors, e.closedIDs), e.closedCount
	for _, other := range older {
		if other.superseded.Load() {
			continue // a newer one has its marks, here or on another node
		}
		s.mergeLocked(h.inherited, other.checkpointsLocked(now))
		localIDs = append(append(localIDs, other.predecessors...), other.id)
		tabs++
	}
	multipleTabs := tabs > 1
	s.mergeLocked(h.inherited, e.closedCheckpoints)
	s.removeDisconnectedLocked(e)
	if !multipleTabs {
		h.predecessors = latestIDs(localIDs)
	}
	s.claimClosedLocked(e)
	h.inheritRemoteLocked(localIDs, multipleTabs, now)
	e.holders = append(e.holders[:len(older):len(older)], h)
	if !s.evictToFitLocked(e) {
		s.stats.Refused++
		s.clearLocked(h.inherited)
		e.holders = older
		s.retainOrDropLocked(e, now)
		return nil
	}
	for _, other := range older {
		other.superseded.Store(true)
	}
	if len(h.inherited) > 0 {
		e.dirty = true
	}
	return h
}

// Subjects are those that a connection of the key would go on with if it were opened
// now, in no order. It changes nothing.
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
			if cp.expiresAt.IsZero() || cp.expiresAt.After(now) {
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

// Places returns the marks of connections that have ended: of each subject the lowest
// place.
func (s *Store) Places() map[string]streampos.Position {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expireLocked(now)
	all := map[string]streampos.Position{}
	for e := s.disconnected.Front(); e != nil; e = e.Next() {
		for subject, cp := range e.Value.(*entry).closedCheckpoints {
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
	s.entries[key] = e
	s.stats.Bytes += e.baseBytes()
	return e
}

// settleLocked parks an entry that no connection holds any more, or forgets it
// when there is nothing to remember. One that the stream has marks of stays until
// the stream has been told.
func (s *Store) retainOrDropLocked(e *entry, now time.Time) {
	if len(e.holders) > 0 {
		return
	}
	if len(e.closedCheckpoints) == 0 && len(e.remote) == 0 && !e.stored {
		s.dropLocked(e)
		return
	}
	ttl := s.opts.Keep
	if len(e.remote) > 0 {
		ttl = s.remoteOpenTTL()
	}
	s.addDisconnectedLocked(e, now.Add(ttl))
}

// takeOneLocked notes that one of those that have ended is back. With the last one nothing
// of them is kept.
func (s *Store) claimClosedLocked(e *entry) {
	if e.closedCount--; e.closedCount <= 0 {
		s.clearLocked(e.closedCheckpoints)
		e.closedCount, e.closedIDs, e.predecessors = 0, nil, nil
	}
}

func (s *Store) addDisconnectedLocked(e *entry, expiresAt time.Time) {
	s.removeDisconnectedLocked(e)
	e.expiresAt = expiresAt
	e.listElem = s.disconnected.PushBack(e)
	userEntries := s.disconnectedByUser[e.key.User]
	if userEntries == nil {
		userEntries = map[*entry]struct{}{}
		s.disconnectedByUser[e.key.User] = userEntries
	}
	userEntries[e] = struct{}{}
	if len(userEntries) <= s.opts.MaxAwayPerUser {
		return
	}
	var oldest *entry
	for other := range userEntries {
		if other != e && (oldest == nil || other.expiresAt.Before(oldest.expiresAt)) {
			oldest = other
		}
	}
	s.evictLocked(oldest)
}

func (s *Store) removeDisconnectedLocked(e *entry) {
	if e.listElem == nil {
		return
	}
	s.disconnected.Remove(e.listElem)
	e.listElem = nil
	userEntries := s.disconnectedByUser[e.key.User]
	delete(userEntries, e)
	if len(userEntries) == 0 {
		delete(s.disconnectedByUser, e.key.User)
	}
}

// dropLocked takes out an entry that no connection holds.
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

// forgetLocked drops an entry before its time.
func (s *Store) evictLocked(e *entry) {
	s.stats.Forgotten++
	s.dropLocked(e)
}

func (s *Store) expireLocked(now time.Time) {
	for front := s.disconnected.Front(); front != nil; front = s.disconnected.Front() {
		e := front.Value.(*entry)
		if e.expiresAt.After(now) {
			return
		}
		s.dropLocked(e)
	}
}

// fitLocked forgets those that are away, the oldest first, until the bounds hold.
// It is false when that is not enough. The entry kept is not forgotten.
func (s *Store) evictToFitLocked(keep *entry) bool {
	for s.stats.Bytes > s.opts.MaxBytes || len(s.entries) > s.opts.MaxKeys {
		front := s.disconnected.Front()
		if front != nil && front.Value.(*entry) == keep {
			front = front.Next()
		}
		if front == nil {
			return false
		}
		s.evictLocked(front.Value.(*entry))
	}
	return true
}

// mergeLocked puts the spots into a map that has others: of two for one subject the
// lower place counts, the later end, and the larger number of subscriptions.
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

// What the memory of a key, a mark and a position beside its strings is taken for.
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
