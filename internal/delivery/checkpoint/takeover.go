package checkpoint

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// A browser may be back on any node of a cluster, so each node hears what the others know.
//
//	node 1  a ───────╳ closed, and told          a is followed: forgotten
//	node 2              b ─ follows a ──────╳    b is followed: forgotten
//	node 3                                     c ─ follows b, a ──
//
// Each connection has an id. One that takes over the marks of another follows it, and says
// so: what is known of that one counts no more, on whichever node, and also when it is told
// late. Without that the lower place would count, of long ago. A node that has not heard of
// it leaves two that follow the same one: they are of one tab (trace.go). When there are
// several that may be back, nobody knows which one it is, and the lower place does count.
//
// What another node tells never changes the marks of a connection that is here.

// elsewhere is what another node has told last of a key.
type remoteState struct {
	version      int64    // of what it has told
	ids          []string // its connections, open or ended
	predecessors []string // those that these have followed
	checkpoints  map[string]timedCheckpoint
}

// newID names a connection on all nodes, among those of its key. Of two the later one is the
// higher string: it begins with the milliseconds of Unix time, which have as many digits
// until 2059.
func newID() string {
	return strconv.FormatInt(time.Now().UnixMilli(), 36) + strconv.FormatUint(36*36+rand.Uint64N(35*36*36), 36)
}

const (
	// mostFollowed is how many ids are told of connections that were followed. A node that
	// stood still tells of one that was left long ago.
	maxPredecessors = 16
	// lateInput is how long input may still come of a browser that is on another node by
	// now: it was on its way, or its node stood still, or it waited behind a subscription,
	// which takes long while the stream has no leader.
	lateInputWindow = 5 * time.Second
)

// lastFollowed are the latest of the ids.
func latestIDs(ids []string) []string {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	return ids[max(0, len(ids)-maxPredecessors):]
}

// hear takes what another node knows of a key, in place of what it has told before.
func (s *Store) applyRemote(node string, r record) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expireLocked(now)
	e := s.entries[r.key]
	if e == nil {
		if len(r.checkpoints) == 0 {
			return
		}
		e = s.addLocked(r.key)
	}
	if prev := e.remote[node]; prev != nil && prev.version > r.version {
		return // read back from the stream, or overtaken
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
			s.queueBroadcastLocked(e) // it has ended behind what its node was told
		}
	}
	ids := slices.DeleteFunc(slices.Clone(r.ids), e.hasSuccessor)
	if len(r.checkpoints) > 0 && (len(ids) > 0 || len(r.ids) == 0) {
		other := &remoteState{version: r.version, ids: ids, predecessors: r.predecessors, checkpoints: map[string]timedCheckpoint{}}
		for subject, cp := range r.checkpoints {
			if cp.expiresAt.IsZero() {
				cp.expiresAt = now.Add(s.remoteOpenTTL())
			}
			s.putLocked(other.checkpoints, subject, cp)
		}
		if e.remote == nil {
			e.remote = map[string]*remoteState{}
		}
		e.remote[node] = other
	}
	s.retainOrDropLocked(e, now)
	s.evictToFitLocked(nil)
}

// openLife is how long marks of a connection count that another node has open: it tells of
// them again before that.
func (s *Store) remoteOpenTTL() time.Duration {
	return s.opts.Keep + s.opts.RewriteEvery + s.opts.WriteEvery
}

// followedLocked forgets a connection that one of the node has followed.
func (s *Store) applyTakeoverLocked(e *entry, node, id string) {
	for _, h := range e.holders {
		if h.id == id && !h.takenOver {
			h.takenOver, h.takenOverAt = true, time.Now()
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
			if other.ids = slices.Delete(other.ids, i, i+1); len(other.ids) == 0 {
				s.deleteRemoteLocked(e, name)
			}
		}
	}
}

// isFollowed is true for a connection that a known one has followed.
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

// isElsewhere is true when a node has nothing any more of a connection that it had told of,
// but does not say what became of it, and none is known that follows it: there may be one on
// a node that is not heard just now. What was told counts until it is too old.
func (e *entry) hasUnaccountedID(reported, accounted []string) bool {
	return slices.ContainsFunc(reported, func(id string) bool { return !slices.Contains(accounted, id) && !e.hasSuccessor(id) })
}

func (s *Store) deleteRemoteLocked(e *entry, node string) {
	if other := e.remote[node]; other != nil {
		s.clearLocked(other.checkpoints)
		delete(e.remote, node)
	}
}

// takeElsewhereLocked has a new connection go on from what other nodes know as well. here are
// the ids of those from which it has its marks already; several is true when they may not be
// of one tab.
func (h *Holder) inheritRemoteLocked(localIDs []string, multipleTabs bool, now time.Time) {
	s, e := h.store, h.entry
	if len(e.remote) == 0 {
		return
	}
	var all []lineage
	if len(h.inherited) > 0 {
		all = append(all, lineage{localIDs, maps.Clone(h.inherited)})
	}
	for _, other := range e.remote {
		all = append(all, lineage{slices.Concat(other.predecessors, other.ids), unexpired(other.checkpoints, now)})
	}
	all = mergeLineages(all)
	s.clearLocked(h.inherited)
	for _, t := range all {
		s.mergeLocked(h.inherited, t.checkpoints)
	}
	if len(all) > 1 || multipleTabs {
		return
	}
	h.predecessors = latestIDs(all[0].ids)
	for node := range e.remote {
		s.deleteRemoteLocked(e, node)
	}
	s.queueBroadcastLocked(e)
}

// learnLocked takes marks of a connection that h follows for what is not subscribed to yet:
// they come when h is there already.
func (h *Holder) inheritLateLocked(checkpoints map[string]timedCheckpoint, now time.Time) {
	for subject, cp := range checkpoints {
		_, isActive := h.active[subject]
		_, isResuming := h.resuming[subject]
		inherited, known := h.inherited[subject]
		if isActive || isResuming && !known {
			continue
		}
		if known {
			cp.Subscriptions = inherited.Subscriptions // others have gone on already
			cp.Place = streampos.Higher(cp.Place, inherited.Place)
		}
		if cp.expiresAt.IsZero() {
			cp.expiresAt = now.Add(h.store.opts.Keep)
		}
		h.store.putLocked(h.inherited, subject, cp)
	}
}

// livesLocked is true when the browser of a connection is there that another one was thought
// to follow: they are two of one name. From now on it is one that nobody follows.
func (h *Holder) reviveLocked() bool {
	if h.takenOver && min(time.Since(h.takenOverAt), time.Since(h.lastSubscribedAt)) < lateInputWindow {
		return false
	}
	h.id, h.predecessors, h.takenOver = newID(), nil, false
	return true
}

// tellLocked has the other nodes hear at once what is known of the key.
// over are connections that have ended and left nothing.
func (s *Store) queueBroadcastLocked(e *entry, closedIDs ...string) {
	if !s.clustered {
		return
	}
	s.pendingBroadcasts[e.key] = append(s.pendingBroadcasts[e.key], closedIDs...)
	pause.Wake(s.broadcastSignal)
}

// recordLocked is what the stream and other nodes are told of the key. A node alone need not
// say which connections that is of.
func (s *Store) recordLocked(e *entry, now time.Time) record {
	r := e.recordLocked(now)
	if !s.clustered {
		r.ids, r.predecessors = nil, nil
		return r
	}
	s.version++
	r.version = s.version
	return r
}

// share has the store remember what other nodes are to hear at once.
func (s *Store) enableBroadcasts() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clustered = true
}

// told returns what other nodes are to hear now. A key without marks is one of which there
// is nothing here any more.
func (s *Store) takeBroadcasts() (all []record) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, closedIDs := range s.pendingBroadcasts {
		e := s.entries[key]
		if e == nil {
			e = &entry{key: key} // forgotten meanwhile
		}
		r := s.recordLocked(e, now)
		r.predecessors = append(r.predecessors, closedIDs...)
		all = append(all, r)
	}
	clear(s.pendingBroadcasts)
	return all
}
