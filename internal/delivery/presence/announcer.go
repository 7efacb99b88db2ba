package presence

import (
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	// maxAnnounced is how many joins or leaves one announcement has at most; more
	// go into further ones.
	maxChangesPerAnnouncement = 200
	// maxConfirmed is up to how many members a confirmation has the list. With more
	// it has only the version, by which a watcher sees that it missed something.
	maxConfirmedMembers = 100
)

// announcer tells the watchers of the conversations that are this node's to
// announce. It has no clock of its own.
type announcer struct {
	self         string
	spacing      time.Duration
	confirmAfter time.Duration
	repeatEvery  time.Duration
	// nodes are those of which one announces, self among them when it is ready.
	nodes []string

	announced map[status.ConversationID]*announcedState
	pending   map[status.ConversationID]*pendingChange
	// confirms has every announcement to be confirmed, the earliest first, and
	// some after which another one came; repeats the same of confirmations.
	confirms, repeats []deadline
	// recent has the conversations that changed lately, whoever announces them:
	// should that node turn out to be gone, perhaps nobody was told. olds has each
	// once, with a time at which it may be forgotten or has changed again.
	recent         map[status.ConversationID]time.Time
	recentExpiries []deadline
	sent           uint64
}

// told is what the watchers of a conversation know.
type announcedState struct {
	list      map[status.UserID]Member
	version   uint64
	notBefore time.Time // not before it
	confirmAt time.Time
}

// pending is a conversation that may have changed.
type pendingChange struct {
	due time.Time
	// whole: tell even that nobody is there, others may have told something else.
	forceReset bool
}

type deadline struct {
	due          time.Time
	conversation status.ConversationID
}

func newAnnouncer(self string, o Options) *announcer {
	return &announcer{
		self: self, spacing: o.Spacing, confirmAfter: o.ConfirmAfter, repeatEvery: o.RepeatEvery,
		announced: map[status.ConversationID]*announcedState{}, pending: map[status.ConversationID]*pendingChange{},
		recent: map[status.ConversationID]time.Time{},
	}
}

// mine reports whether this node announces the conversation.
func (a *announcer) owns(c status.ConversationID) bool { return pickAnnouncer(a.nodes, c) == a.self }

// pick is the node that announces the conversation, "" when there is none. Pure: who
// has the same nodes picks the same one (rendezvous hashing).
func pickAnnouncer(nodes []string, c status.ConversationID) (best string) {
	var top uint32
	for _, n := range nodes {
		h := hash(hash(hash(hashStart, n), "\x00"), string(c))
		h = (h ^ h>>16) * 0x85ebca6b // FNV leaves the last bytes in the low bits
		h = (h ^ h>>13) * 0xc2b2ae35
		h ^= h >> 16
		if best == "" || h > top || h == top && n < best {
			best, top = n, h
		}
	}
	return best
}

// changed notes that the conversation may have changed.
func (a *announcer) changed(now time.Time, c status.ConversationID, forceReset bool) {
	if _, exists := a.recent[c]; !exists {
		a.recentExpiries = append(a.recentExpiries, deadline{now.Add(a.confirmAfter), c})
	}
	a.recent[c] = now
	a.schedule(now, c, forceReset)
}

// mark has the conversation looked at, if it is this node's to announce.
func (a *announcer) schedule(now time.Time, c status.ConversationID, forceReset bool) {
	if !a.owns(c) {
		return
	}
	p := a.pending[c]
	if p == nil {
		p = &pendingChange{due: now}
		if t := a.announced[c]; t != nil && t.notBefore.After(now) {
			p.due = t.notBefore
		}
		a.pending[c] = p
	}
	p.forceReset = p.forceReset || forceReset
}

// elect takes a new set of nodes: what is no longer this node's is forgotten when
// what is pending is told; what has become its own is told as a whole.
func (a *announcer) elect(now time.Time, nodes []string, v *view) {
	a.nodes = nodes
	for c := range a.announced {
		if !a.owns(c) && a.pending[c] == nil {
			delete(a.announced, c)
		}
	}
	for c := range v.present {
		if a.announced[c] == nil {
			a.schedule(now, c, true)
		}
	}
	for c := range a.recent {
		if a.announced[c] == nil {
			a.schedule(now, c, true)
		}
	}
}

// again tells everything as a whole: watchers may have heard another announcer.
func (a *announcer) resendAll(now time.Time, v *view) {
	all := a.announced
	a.announced = map[status.ConversationID]*announcedState{}
	for c := range all {
		a.schedule(now, c, true)
	}
	for c := range v.present {
		a.schedule(now, c, true)
	}
}

// step returns the announcements that are due.
func (a *announcer) step(now time.Time, v *view) (out []outgoing) {
	for c, p := range a.pending {
		if p.due.After(now) {
			continue
		}
		delete(a.pending, c)
		out = a.announce(out, now, c, v, p.forceReset)
		if !a.owns(c) { // any more: its successor may not know of the change
			delete(a.announced, c)
		}
	}
	for len(a.recentExpiries) > 0 && !a.recentExpiries[0].due.After(now) {
		c := a.recentExpiries[0].conversation
		a.recentExpiries = a.recentExpiries[1:]
		if due := a.recent[c].Add(a.confirmAfter); due.After(now) {
			a.recentExpiries = append(a.recentExpiries, deadline{due, c})
		} else {
			delete(a.recent, c)
		}
	}
	for _, queue := range []*[]deadline{&a.confirms, &a.repeats} {
		for q := *queue; len(q) > 0 && !q[0].due.After(now); q = *queue {
			*queue = q[1:]
			if t := a.announced[q[0].conversation]; t != nil && t.confirmAt.Equal(q[0].due) {
				out = a.confirmList(out, now, q[0].conversation, v)
			}
		}
	}
	return out
}

// tell announces what has changed since the last announcement, if anything has.
func (a *announcer) announce(out []outgoing, now time.Time, c status.ConversationID, v *view, forceReset bool) []outgoing {
	t, reset := a.announced[c], false
	if t == nil {
		if !forceReset && len(v.present[c]) == 0 {
			return out
		}
		t, reset = &announcedState{}, true
		a.announced[c] = t
	}
	list := v.members(c)
	joins, leaves := diffMembers(t.list, list)
	if !reset && len(joins)+len(leaves) == 0 {
		return out
	}
	t.list = list
	t.notBefore, t.confirmAt = now.Add(a.spacing), now.Add(a.confirmAfter)
	a.confirms = append(a.confirms, deadline{t.confirmAt, c})
	return a.send(out, now, c, t, reset, joins, leaves)
}

// tellAgain confirms the list. When nobody is there, it is forgotten then.
func (a *announcer) confirmList(out []outgoing, now time.Time, c status.ConversationID, v *view) []outgoing {
	t := a.announced[c]
	if a.pending[c] != nil { // a change is about to be told
		t.confirmAt = now.Add(a.confirmAfter)
		a.confirms = append(a.confirms, deadline{t.confirmAt, c})
		return out
	}
	before := t.list
	t.list = v.members(c)
	joins, leaves := diffMembers(before, t.list)
	reset := len(t.list) <= maxConfirmedMembers
	if reset {
		joins, leaves = diffMembers(nil, t.list)
	}
	out = a.send(out, now, c, t, reset, joins, leaves)
	if len(t.list) == 0 {
		delete(a.announced, c)
		return out
	}
	t.confirmAt = now.Add(a.repeatEvery)
	a.repeats = append(a.repeats, deadline{t.confirmAt, c})
	return out
}

// send cuts the changes into announcements, at least one.
func (a *announcer) send(out []outgoing, now time.Time, c status.ConversationID, t *announcedState, reset bool, joins []Member, leaves []Departure) []outgoing {
	for first := true; first || len(joins)+len(leaves) > 0; first = false {
		j, l := min(len(joins), maxChangesPerAnnouncement), min(len(leaves), maxChangesPerAnnouncement)
		m := Announcement{
			Version: max(t.version+1, uint64(now.UnixMilli())), After: t.version, Reset: reset && first,
			Joins: append([]Member{}, joins[:j]...), Leaves: append([]Departure{}, leaves[:l]...),
		}
		if m.Reset {
			m.After = 0
		}
		t.version = m.Version
		joins, leaves = joins[j:], leaves[l:]
		out = append(out, outgoing{status.PresenceSubject(c), m})
		a.sent++
	}
	return out
}

// farewell tells that nobody is present any more, for a node that is the only one.
func (a *announcer) announceAllLeft(now time.Time) (out []outgoing) {
	for c, t := range a.announced {
		if joins, leaves := diffMembers(t.list, nil); len(leaves) > 0 {
			out = a.send(out, now, c, t, false, joins, leaves)
		}
	}
	return out
}

// next is when step has something to do; zero for never.
func (a *announcer) next() (t time.Time) {
	for _, p := range a.pending {
		t = earlier(t, p.due)
	}
	if len(a.confirms) > 0 {
		t = earlier(t, a.confirms[0].due)
	}
	if len(a.repeats) > 0 {
		t = earlier(t, a.repeats[0].due)
	}
	if len(a.recentExpiries) > 0 {
		t = earlier(t, a.recentExpiries[0].due)
	}
	return t
}

// earlier is the earlier of two times, of which zero means never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
