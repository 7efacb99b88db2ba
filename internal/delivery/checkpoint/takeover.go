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
type elsewhere struct {
	version int64    // of what it has told
	ids     []string // its connections, open or ended
	over    []string // those that these have followed
	marks   map[string]spot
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
	mostFollowed = 16
	// lateInput is how long input may still come of a browser that is on another node by
	// now: it was on its way, or its node stood still, or it waited behind a subscription,
	// which takes long while the stream has no leader.
	lateInput = 5 * time.Second
)

// lastFollowed are the latest of the ids.
func lastFollowed(ids []string) []string {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	return ids[max(0, len(ids)-mostFollowed):]
}

// hear takes what another node knows of a key, in place of what it has told before.
func (s *Store) hear(node string, r record) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expireLocked(now)
	e := s.entries[r.key]
	if e == nil {
		if len(r.marks) == 0 {
			return
		}
		e = s.addLocked(r.key)
	}
	if before := e.others[node]; before != nil && before.version > r.version {
		return // read back from the stream, or overtaken
	}
	for _, id := range r.over {
		s.followedLocked(e, node, id)
	}
	if other := e.others[node]; other != nil && len(r.marks) == 0 && e.isElsewhere(other.ids, slices.Concat(r.ids, r.over)) {
		other.version = r.version
		return
	}
	s.forgetNodeLocked(e, node)
	for _, h := range e.holders {
		if len(r.marks) > 0 && len(r.ids) == 1 && slices.Contains(h.over, r.ids[0]) {
			h.learnLocked(r.marks, now)
			s.tellLocked(e) // it has ended behind what its node was told
		}
	}
	ids := slices.DeleteFunc(slices.Clone(r.ids), e.isFollowed)
	if len(r.marks) > 0 && (len(ids) > 0 || len(r.ids) == 0) {
		other := &elsewhere{version: r.version, ids: ids, over: r.over, marks: map[string]spot{}}
		for subject, sp := range r.marks {
			if sp.until.IsZero() {
				sp.until = now.Add(s.openLife())
			}
			s.putLocked(other.marks, subject, sp)
		}
		if e.others == nil {
			e.others = map[string]*elsewhere{}
		}
		e.others[node] = other
	}
	s.settleLocked(e, now)
	s.fitLocked(nil)
}

// openLife is how long marks of a connection count that another node has open: it tells of
// them again before that.
func (s *Store) openLife() time.Duration {
	return s.opts.Keep + s.opts.RewriteEvery + s.opts.WriteEvery
}

// followedLocked forgets a connection that one of the node has followed.
func (s *Store) followedLocked(e *entry, node, id string) {
	for _, h := range e.holders {
		if h.id == id && !h.followed {
			h.followed, h.followedAt = true, time.Now()
			h.superseded.Store(true)
			e.dirty = true
		}
	}
	if i := slices.Index(e.ended, id); i >= 0 {
		e.ended = slices.Delete(slices.Clone(e.ended), i, i+1)
		s.takeOneLocked(e)
		e.dirty = true
	}
	for name, other := range e.others {
		if i := slices.Index(other.ids, id); i >= 0 && name != node {
			if other.ids = slices.Delete(other.ids, i, i+1); len(other.ids) == 0 {
				s.forgetNodeLocked(e, name)
			}
		}
	}
}

// isFollowed is true for a connection that a known one has followed.
func (e *entry) isFollowed(id string) bool {
	if slices.Contains(e.over, id) {
		return true
	}
	for _, h := range e.holders {
		if slices.Contains(h.over, id) {
			return true
		}
	}
	for _, other := range e.others {
		if slices.Contains(other.over, id) {
			return true
		}
	}
	return false
}

// isElsewhere is true when a node has nothing any more of a connection that it had told of,
// but does not say what became of it, and none is known that follows it: there may be one on
// a node that is not heard just now. What was told counts until it is too old.
func (e *entry) isElsewhere(told, explained []string) bool {
	return slices.ContainsFunc(told, func(id string) bool { return !slices.Contains(explained, id) && !e.isFollowed(id) })
}

func (s *Store) forgetNodeLocked(e *entry, node string) {
	if other := e.others[node]; other != nil {
		s.clearLocked(other.marks)
		delete(e.others, node)
	}
}

// takeElsewhereLocked has a new connection go on from what other nodes know as well. here are
// the ids of those from which it has its marks already; several is true when they may not be
// of one tab.
func (h *Holder) takeElsewhereLocked(here []string, several bool, now time.Time) {
	s, e := h.store, h.entry
	if len(e.others) == 0 {
		return
	}
	var all []trace
	if len(h.left) > 0 {
		all = append(all, trace{here, maps.Clone(h.left)})
	}
	for _, other := range e.others {
		all = append(all, trace{slices.Concat(other.over, other.ids), fresh(other.marks, now)})
	}
	all = joined(all)
	s.clearLocked(h.left)
	for _, t := range all {
		s.mergeLocked(h.left, t.marks)
	}
	if len(all) > 1 || several {
		return
	}
	h.over = lastFollowed(all[0].ids)
	for node := range e.others {
		s.forgetNodeLocked(e, node)
	}
	s.tellLocked(e)
}

// learnLocked takes marks of a connection that h follows for what is not subscribed to yet:
// they come when h is there already.
func (h *Holder) learnLocked(marks map[string]spot, now time.Time) {
	for subject, sp := range marks {
		_, held := h.held[subject]
		_, taken := h.taken[subject]
		left, known := h.left[subject]
		if held || taken && !known {
			continue
		}
		if known {
			sp.Subscriptions = left.Subscriptions // others have gone on already
			sp.Place = streampos.Higher(sp.Place, left.Place)
		}
		if sp.until.IsZero() {
			sp.until = now.Add(h.store.opts.Keep)
		}
		h.store.putLocked(h.left, subject, sp)
	}
}

// livesLocked is true when the browser of a connection is there that another one was thought
// to follow: they are two of one name. From now on it is one that nobody follows.
func (h *Holder) livesLocked() bool {
	if h.followed && min(time.Since(h.followedAt), time.Since(h.subscribed)) < lateInput {
		return false
	}
	h.id, h.over, h.followed = newID(), nil, false
	return true
}

// tellLocked has the other nodes hear at once what is known of the key.
// over are connections that have ended and left nothing.
func (s *Store) tellLocked(e *entry, over ...string) {
	if !s.shares {
		return
	}
	s.telling[e.key] = append(s.telling[e.key], over...)
	pause.Wake(s.tells)
}

// recordLocked is what the stream and other nodes are told of the key. A node alone need not
// say which connections that is of.
func (s *Store) recordLocked(e *entry, now time.Time) record {
	r := e.recordLocked(now)
	if !s.shares {
		r.ids, r.over = nil, nil
		return r
	}
	s.version++
	r.version = s.version
	return r
}

// share has the store remember what other nodes are to hear at once.
func (s *Store) share() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shares = true
}

// told returns what other nodes are to hear now. A key without marks is one of which there
// is nothing here any more.
func (s *Store) told() (all []record) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, over := range s.telling {
		e := s.entries[key]
		if e == nil {
			e = &entry{key: key} // forgotten meanwhile
		}
		r := s.recordLocked(e, now)
		r.over = append(r.over, over...)
		all = append(all, r)
	}
	clear(s.telling)
	return all
}
