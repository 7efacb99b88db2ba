package checkpoint

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// A client may reconnect to any node of a cluster, so the nodes exchange their checkpoints.
//
//	node 1  a ──────╳                                   a has a successor: deleted
//	node 2           b (takes over a) ──────╳           b has a successor: deleted
//	node 3                                   c (takes over b, a) ──
//
// Each connection has an id. A connection that takes over the checkpoints of another reports
// that one as its predecessor. The predecessor's checkpoints are then ignored on every node,
// even if they arrive late; otherwise their outdated, lower position would win. If a node
// misses such a report, two connections may share a predecessor, which shows that they belong
// to the same tab (lineage.go). If several tabs with the same key could be reconnecting, they
// cannot be told apart, and the lower position does win.
//
// A report from another node never changes the checkpoints of a local connection's
// subscriptions.

// remoteState is another node's latest report for a key.
type remoteState struct {
	version      int64 // version of the report
	reportedAt   time.Time
	ids          []string // the node's open and closed connections
	predecessors []string // ids of the connections that they took over
	checkpoints  map[string]timedCheckpoint
}

// newID returns a connection id that is unique among the connections of a key on all nodes.
// Later ids sort higher, because they begin with the Unix time in milliseconds, which has a
// fixed number of base-36 digits until 2059.
func newID() string {
	return strconv.FormatInt(time.Now().UnixMilli(), 36) + strconv.FormatUint(36*36+rand.Uint64N(35*36*36), 36)
}

const (
	// maxPredecessors limits the predecessor ids in a record. More than one is needed, because
	// a stalled node may report a connection that was taken over long ago.
	maxPredecessors = 16
	// lateInputWindow is how long input may still arrive on a connection whose client has moved
	// to another node. The input may have been in flight, the node may have stalled, or the
	// input may have been queued behind a subscribe, which is slow while the stream has no
	// leader.
	lateInputWindow = 5 * time.Second
	// longBlock is the shortest time after which clients give up on a connection, and
	// queuedInputWindow how long it takes to read what they had sent by then.
	longBlock         = time.Second
	queuedInputWindow = 500 * time.Millisecond
)

// latestIDs returns the newest maxPredecessors distinct ids, sorted.
func latestIDs(ids []string) []string {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	return ids[max(0, len(ids)-maxPredecessors):]
}

// applyRemote replaces a node's previous report for a key.
func (s *Store) applyRemote(node string, r record) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.socket != nil {
		s.applyRemoteSocketLocked(node, r)
		return
	}
	s.expireLocked(now)
	e := s.entries[r.key]
	if e == nil {
		if len(r.checkpoints) == 0 {
			return
		}
		e = s.addLocked(r.key)
	}
	if prev := e.remote[node]; prev != nil && prev.version > r.version {
		return // an old record, loaded from the stream or reordered
	}
	for _, id := range r.predecessors {
		s.applyTakeoverLocked(e, node, id)
	}
	if other := e.remote[node]; other != nil && len(r.checkpoints) == 0 && e.hasUnaccountedID(other.ids, slices.Concat(r.ids, r.predecessors)) {
		other.version = r.version
		return
	}
	s.deleteRemoteLocked(e, node)
	for _, h := range e.holders {
		if len(r.checkpoints) > 0 && len(r.ids) == 1 && slices.Contains(h.predecessors, r.ids[0]) {
			h.inheritLateLocked(r.checkpoints, now)
			s.queueBroadcastLocked(e) // the predecessor's node has not seen the takeover yet
		}
	}
	ids := slices.DeleteFunc(slices.Clone(r.ids), e.hasSuccessor)
	if len(r.checkpoints) > 0 && (len(ids) > 0 || len(r.ids) == 0) {
		other := &remoteState{version: r.version, reportedAt: now, ids: ids, predecessors: r.predecessors, checkpoints: map[string]timedCheckpoint{}}
		for subject, cp := range r.checkpoints {
			if cp.expiresAt.IsZero() { // it may stay open until its next report
				cp.expiresAt = now.Add(rewriteInterval + lifetime)
			}
			s.putLocked(other.checkpoints, subject, cp)
		}
		if e.remote == nil {
			e.remote = map[string]*remoteState{}
		}
		e.remote[node] = other
	}
	s.retainOrDropLocked(e, now)
	s.evictToFitLocked()
}

// applyTakeoverLocked discards the state of connection id, which a connection on the given node
// has taken over.
func (s *Store) applyTakeoverLocked(e *entry, node, id string) {
	for _, h := range e.holders {
		if h.id == id && !h.takenOver {
			h.takenOver = true
			h.isProbed = false
			h.takenOverAt = time.Now()
			h.superseded.Store(true)
			e.dirty = true
		}
	}
	if i := slices.Index(e.closedIDs, id); i >= 0 {
		e.closedIDs = slices.Delete(slices.Clone(e.closedIDs), i, i+1)
		s.claimClosedLocked(e)
		e.dirty = true
	}
	for name, other := range e.remote {
		if i := slices.Index(other.ids, id); i >= 0 && name != node {
			other.ids = slices.Delete(other.ids, i, i+1)
			if len(other.ids) == 0 {
				s.deleteRemoteLocked(e, name)
			}
		}
	}
}

// hasSuccessor reports whether a known connection has taken over connection id.
func (e *entry) hasSuccessor(id string) bool {
	if slices.Contains(e.predecessors, id) {
		return true
	}
	for _, h := range e.holders {
		if slices.Contains(h.predecessors, id) {
			return true
		}
	}
	for _, other := range e.remote {
		if slices.Contains(other.predecessors, id) {
			return true
		}
	}
	return false
}

// hasUnaccountedID reports whether one of the connections that a node reported earlier is
// neither accounted for in its new report nor has a known successor. The successor may be on a
// node that is currently unreachable, so the earlier report stays valid until it expires.
func (e *entry) hasUnaccountedID(reported, accounted []string) bool {
	return slices.ContainsFunc(reported, func(id string) bool { return !slices.Contains(accounted, id) && !e.hasSuccessor(id) })
}

func (s *Store) deleteRemoteLocked(e *entry, node string) {
	if other := e.remote[node]; other != nil {
		s.clearLocked(other.checkpoints)
		delete(e.remote, node)
	}
}

// inheritRemoteLocked merges the checkpoints reported by other nodes into those of a new
// connection. localIDs identifies the connections from which it has already inherited.
// multipleTabs is true if those may belong to different tabs. It reports whether the connection could
// continue more than one tab.
func (h *Holder) inheritRemoteLocked(localIDs []string, multipleTabs bool, now time.Time) (isAmbiguous bool) {
	s := h.store
	e := h.entry
	if len(e.remote) == 0 {
		return multipleTabs
	}
	var all []lineage
	if len(h.inherited) > 0 {
		all = append(all, lineage{localIDs, maps.Clone(h.inherited), multipleTabs})
	}
	for _, other := range e.remote {
		all = append(all, lineage{slices.Concat(other.predecessors, other.ids), unexpired(other.checkpoints, now), len(other.ids) > 1})
	}
	dropOutdated(all)
	all = slices.DeleteFunc(mergeLineages(all), func(l lineage) bool { return len(l.checkpoints) == 0 })
	s.clearLocked(h.inherited)
	for _, t := range all {
		s.mergeLocked(h.inherited, t.checkpoints)
	}
	if len(all) != 1 || all[0].isShared || multipleTabs {
		return len(all) > 0
	}
	h.predecessors = latestIDs(all[0].ids)
	for node, other := range e.remote {
		if len(other.ids) == 0 || slices.Contains(all[0].ids, other.ids[0]) { // an outdated one may be another tab's
			s.deleteRemoteLocked(e, node)
		}
	}
	s.queueBroadcastLocked(e)
	return false
}

// inheritLateLocked applies checkpoints of h's predecessor that arrive after h was opened. It
// only affects subjects that h has not subscribed to yet.
func (h *Holder) inheritLateLocked(checkpoints map[string]timedCheckpoint, now time.Time) {
	for subject, cp := range checkpoints {
		_, isActive := h.active[subject]
		_, isResuming := h.resuming[subject]
		inherited, known := h.inherited[subject]
		allResumed := isResuming && !known
		if isActive || allResumed {
			continue
		}
		if known {
			cp.Subscriptions = inherited.Subscriptions // some subscriptions may have resumed already
			cp.raise(inherited.Checkpoint)
		}
		if cp.expiresAt.IsZero() {
			cp.expiresAt = now.Add(lifetime)
		}
		h.store.putLocked(h.inherited, subject, cp)
	}
}

// reviveLocked handles input on a superseded connection. Unless the input may just be late, it
// shows that two tabs share a name; the connection then gets a new id without predecessors or
// successors, and reviveLocked returns true.
func (h *Holder) reviveLocked() bool {
	if time.Since(h.unblockedAt) < queuedInputWindow {
		return false
	}
	if h.takenOver && min(time.Since(h.takenOverAt), time.Since(h.lastSubscribedAt)) < lateInputWindow {
		return false
	}
	h.id = newID()
	h.predecessors = nil
	h.takenOver = false
	return true
}

// queueBroadcastLocked queues the key's record for immediate broadcast to the other nodes.
// closedIDs identifies connections that closed without checkpoints.
func (s *Store) queueBroadcastLocked(e *entry, closedIDs ...string) {
	if !s.clustered {
		return
	}
	s.pendingBroadcasts[e.key] = append(s.pendingBroadcasts[e.key], closedIDs...)
	pause.Wake(s.broadcastSignal)
}

// recordLocked returns the key's record for the stream and the other nodes. A single node omits
// the connection ids and the version.
func (s *Store) recordLocked(e *entry, now time.Time) record {
	r := e.recordLocked(now)
	if !s.clustered {
		r.ids = nil
		r.predecessors = nil
		return r
	}
	s.version++
	r.version = s.version
	return r
}

// enableBroadcasts makes the store queue records for the other nodes.
func (s *Store) enableBroadcasts() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clustered = true
}

// takeBroadcasts returns and clears the queued broadcasts. A record without checkpoints means
// that this node has none left for the key.
func (s *Store) takeBroadcasts() (all []record) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, closedIDs := range s.pendingBroadcasts {
		if e := s.sockets.byKey[key]; e != nil {
			r := e.record()
			r.probe = e.sendProbe
			e.sendProbe = false
			all = append(all, r)
			continue
		}
		e := s.entries[key]
		if e == nil {
			e = &entry{key: key} // dropped since it was queued
		}
		r := s.recordLocked(e, now)
		r.predecessors = append(r.predecessors, closedIDs...)
		all = append(all, r)
	}
	clear(s.pendingBroadcasts)
	return all
}
