package checkpoint

import (
	"container/list"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// socketState is the replicated state of a Phoenix socket. Any node may change it, and the
// highest version wins.
type socketState struct {
	version  int64
	client   string
	lastRef  uint64
	channels Channels // empty if deleted; replaced, never modified
	openedAt time.Time
	closedAt time.Time // zero while open
	claims   int       // sockets that may be its successor
	spent    bool      // one of them very likely is
	answers  int       // probes that the client has answered
}

func (st *socketState) isOpen() bool    { return st.closedAt.IsZero() }
func (st *socketState) isDeleted() bool { return len(st.channels) == 0 }

func (st *socketState) hasExpired(now time.Time) bool {
	return !st.isOpen() && now.Sub(st.closedAt) > lifetime
}

// socketEntry is this node's copy of a socket's state. It is guarded by Store.mu.
type socketEntry struct {
	socketState
	key   Key    // the name is random
	probe func() // set while the socket is open on this node

	bytes      int           // 0 if the entry is not in the table
	closedElem *list.Element // in socketTable.listOf
	changed    chan struct{} // closed at the next change; nil without waiters

	dirty      bool      // changed here since the last write
	stored     bool      // this node's last record of it has channels
	writer     string    // the other node that has last reported its state, if any
	writtenAt  time.Time // by any node
	sendProbe  bool      // the next record asks the socket's node to probe it
	probedAt   time.Time
	answeredAt time.Time
}

// socketTable holds the Phoenix sockets of all nodes. It has its own budget of Options.MaxBytes,
// so that its entries do not displace named connections. It is guarded by Store.mu.
type socketTable struct {
	byKey  map[Key]*socketEntry
	byUser map[status.UserID][]*socketEntry
	closed list.List // in order of eviction: deleted entries, then the oldest
	left   list.List // the closed sockets that their pages have left, oldest first
	bytes  int
}

// listOf returns the list for a closed entry.
func (t *socketTable) listOf(e *socketEntry) *list.List {
	if e.isLeft() {
		return &t.left
	}
	return &t.closed
}

// nextToEvict returns nil if all sockets are open. Left sockets go before lost ones, down to a
// quarter of their number.
func (t *socketTable) nextToEvict() *list.Element {
	front := t.closed.Front()
	isDeleted := front != nil && front.Value.(*socketEntry).isDeleted()
	if !isDeleted && t.left.Len() > t.closed.Len()/4 {
		return t.left.Front()
	}
	return front
}

// changeSocketLocked applies a change made by this node, and schedules its publication.
func (s *Store) changeSocketLocked(e *socketEntry, state socketState, urgent bool) {
	state.version = max(e.version+1, time.Now().UnixMicro())
	e.dirty = true
	s.putSocketLocked(e, state)
	if urgent && e.bytes > 0 {
		s.urgent[e.key] = struct{}{}
		pause.Wake(s.urgentSignal)
		s.broadcastSocketLocked(e)
	}
}

// deleteSocketLocked leaves an empty entry, which overrides older copies.
func (s *Store) deleteSocketLocked(e *socketEntry) {
	s.changeSocketLocked(e, socketState{closedAt: time.Now(), answers: e.answers}, true)
}

// closeSocketLocked closes a socket whose node could not do so.
func (s *Store) closeSocketLocked(e *socketEntry) {
	state := e.socketState
	state.closedAt = time.Now()
	s.changeSocketLocked(e, state, true)
}

func (s *Store) broadcastSocketLocked(e *socketEntry) {
	if s.clustered {
		s.pendingBroadcasts[e.key] = nil
		pause.Wake(s.broadcastSignal)
	}
}

// putSocketLocked sets the entry's state, and adds it to the table if it fits.
func (s *Store) putSocketLocked(e *socketEntry, state socketState) {
	t := &s.sockets
	if other := t.byKey[e.key]; other != e {
		if other != nil { // a copy from another node, received after e was evicted
			s.dropSocketLocked(other)
		}
		t.byKey[e.key] = e
		t.byUser[e.key.User] = append(t.byUser[e.key.User], e)
	}
	if state.answers > e.answers {
		e.answeredAt = time.Now()
	}
	t.release(e)
	e.socketState = state
	e.bytes = e.size()
	t.bytes += e.bytes
	switch {
	case e.isDeleted():
		e.closedElem = t.listOf(e).PushFront(e)
	case !e.isOpen():
		e.closedElem = t.listOf(e).PushBack(e)
	}
	if e.closedElem != nil {
		s.limitUserSocketsLocked(e)
	}
	for t.bytes > s.opts.MaxBytes {
		if front := t.nextToEvict(); front != nil {
			s.evictSocketLocked(front.Value.(*socketEntry))
		} else {
			s.stats.Refused++
			s.dropSocketLocked(e)
		}
	}
}

// limitUserSocketsLocked applies Options.MaxAwayPerUser to the user's sockets of the same kind as
// added: lost, left or deleted.
func (s *Store) limitUserSocketsLocked(added *socketEntry) {
	all := filterSockets(s.sockets.byUser[added.key.User], func(e *socketEntry) bool {
		return e.closedElem != nil && e.isDeleted() == added.isDeleted() && e.isLeft() == added.isLeft()
	})
	if len(all) > s.opts.MaxAwayPerUser {
		s.evictSocketLocked(slices.MinFunc(all, byClosingTime))
	}
}

func (s *Store) evictSocketLocked(e *socketEntry) {
	if !e.isDeleted() && !e.isLeft() {
		s.stats.Forgotten++
	}
	s.dropSocketLocked(e)
}

func (s *Store) dropSocketLocked(e *socketEntry) {
	t := &s.sockets
	user := e.key.User
	t.release(e)
	delete(t.byKey, e.key)
	delete(s.urgent, e.key)
	t.byUser[user] = slices.DeleteFunc(t.byUser[user], func(other *socketEntry) bool { return other == e })
	if len(t.byUser[user]) == 0 {
		delete(t.byUser, user)
	}
}

// release undoes the accounting for the entry's current state, and wakes its waiters.
func (t *socketTable) release(e *socketEntry) {
	if e.closedElem != nil {
		t.listOf(e).Remove(e.closedElem)
	}
	if e.changed != nil {
		close(e.changed)
	}
	t.bytes -= e.bytes
	e.bytes = 0
	e.closedElem = nil
	e.changed = nil
}

func (e *socketEntry) size() int {
	n := entryBytes + len(e.key.User)
	for c, ch := range e.channels {
		n += sizeOf(string(c), timedCheckpoint{Checkpoint: Checkpoint{Place: ch.Position}}) + positionBytes*(len(ch.Categories)+len(ch.Params)+len(ch.First))
	}
	return n
}

// dueSocketsLocked expires entries, and returns the keys to write. An open socket is written
// regularly, which shows that its node is alive. A closed one is adopted if its node has gone.
func (s *Store) dueSocketsLocked(now time.Time) (keys []Key) {
	for key, e := range s.sockets.byKey {
		unwritten := now.Sub(e.writtenAt)
		switch {
		case e.hasExpired(now):
			s.dropSocketLocked(e)
		case e.dirty:
			keys = append(keys, key)
		case e.isDeleted():
			if unwritten > s.silenceLimit() {
				s.dropSocketLocked(e)
			}
		case e.isOpen() && e.probe == nil:
			if unwritten > s.silenceLimit() {
				s.closeSocketLocked(e)
			}
		case e.isOpen():
			if unwritten >= s.opts.MaintainEvery {
				keys = append(keys, key)
			}
		case !e.stored && unwritten > s.silenceLimit() && s.isSilentLocked(e.writer, now):
			keys = append(keys, key)
		}
	}
	return keys
}

// applySocketLocked applies a record of another node or of an earlier process.
func (s *Store) applySocketLocked(r record) {
	if r.socket.hasExpired(time.Now()) {
		return
	}
	e := s.sockets.byKey[r.key]
	if e == nil {
		e = &socketEntry{key: r.key, socketState: socketState{answers: r.socket.answers}}
	}
	if r.probe && e.probe != nil {
		go e.probe()
	}
	if r.socket.version >= e.version {
		e.writtenAt = time.Now()
	}
	if r.socket.version > e.version {
		s.putSocketLocked(e, *r.socket)
	}
}

// applyRemoteSocketLocked applies another node's record.
func (s *Store) applyRemoteSocketLocked(node string, r record) {
	s.applySocketLocked(r)
	e := s.sockets.byKey[r.key]
	if e == nil || e.version != r.socket.version {
		return
	}
	e.writer = node
	if e.stored && e.isDeleted() { // this node's record could outlast that of the deletion
		e.dirty = true
	}
}

// restoreSocket loads a record that this node wrote before it restarted.
func (s *Store) restoreSocket(r record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wasOpen := r.socket.isOpen()
	if wasOpen {
		r.socket.closedAt = time.Now()
		r.socket.version++ // not the current time, which would undo a claim on another node
	}
	s.applySocketLocked(r)
	if e := s.sockets.byKey[r.key]; e != nil && !r.socket.isDeleted() {
		e.stored = true
		e.dirty = wasOpen || e.isDeleted()
	}
}

func (e *socketEntry) record() record {
	state := e.socketState
	return record{key: e.key, socket: &state}
}

func filterSockets(all []*socketEntry, keep func(*socketEntry) bool) (kept []*socketEntry) {
	for _, e := range all {
		if keep(e) {
			kept = append(kept, e)
		}
	}
	return kept
}

func byClosingTime(a, b *socketEntry) int { return a.closedAt.Compare(b.closedAt) }
