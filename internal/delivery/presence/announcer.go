package presence

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxChangesPerAnnouncement limits the joins, and separately the leaves, in one
	// announcement. Larger changes are split.
	maxChangesPerAnnouncement = 200
	// maxConfirmedMembers is the largest member list that a confirmation includes. For a longer
	// list it has only the version, from which a subscriber can detect a missed announcement.
	maxConfirmedMembers = 100
)

// announcer produces the announcements for the conversations assigned to this node. The caller
// supplies the time.
type announcer struct {
	self         string
	spacing      time.Duration
	confirmAfter time.Duration
	repeatEvery  time.Duration
	// nodes lists the candidates for announcing, including self once it is ready.
	nodes []string

	announced map[status.ConversationID]*announcedState
	pending   map[status.ConversationID]*pendingChange
	// confirms queues the confirmations that follow announcements, earliest first, and repeats
	// the periodic repetitions. Both may contain outdated entries.
	confirms, repeats []deadline
	// recent holds the conversations that changed recently, regardless of their announcer. If
	// that node turns out to be down, the change may never have been announced. recentExpiries
	// has one deadline per conversation, at which it is removed from recent unless it has
	// changed again.
	recent         map[status.ConversationID]time.Time
	recentExpiries []deadline
	sent           uint64
}

// announcedState is the state last announced for a conversation.
type announcedState struct {
	list      map[status.UserID]Member
	version   uint64
	notBefore time.Time // earliest time of the next announcement
	confirmAt time.Time
}

// pendingChange is a scheduled announcement for a conversation that may have changed.
type pendingChange struct {
	due time.Time
	// forceReset announces even an empty list, because another node may have announced a
	// different one.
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

// owns reports whether this node announces the conversation.
func (a *announcer) owns(c status.ConversationID) bool { return pickAnnouncer(a.nodes, c) == a.self }

// pickAnnouncer returns the node that announces the conversation, or "" if nodes is empty. It
// uses rendezvous hashing, so all nodes with the same set pick the same one.
func pickAnnouncer(nodes []string, c status.ConversationID) (best string) {
	var top uint32
	for _, n := range nodes {
		h := hash(hash(hash(hashStart, n), "\x00"), string(c))
		h = (h ^ h>>16) * 0x85ebca6b // mix, because FNV leaves the last bytes in the low bits
		h = (h ^ h>>13) * 0xc2b2ae35
		h ^= h >> 16
		winsTie := h == top && n < best
		if best == "" || h > top || winsTie {
			best = n
			top = h
		}
	}
	return best
}

// changed records that the conversation may have changed.
func (a *announcer) changed(now time.Time, c status.ConversationID, forceReset bool) {
	if _, exists := a.recent[c]; !exists {
		a.recentExpiries = append(a.recentExpiries, deadline{now.Add(a.confirmAfter), c})
	}
	a.recent[c] = now
	a.schedule(now, c, forceReset)
}

// schedule schedules an announcement for the conversation if this node owns it.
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

// elect applies a new set of nodes. Conversations that this node no longer owns are dropped
// once their pending change is announced. Newly owned ones are announced in full.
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

// resendAll announces every conversation in full, because subscribers may have received
// announcements from another node.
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
		if !a.owns(c) { // announced anyway, because the new owner may not know of the change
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

// announce appends the changes since the last announcement, if there are any.
func (a *announcer) announce(out []outgoing, now time.Time, c status.ConversationID, v *view, forceReset bool) []outgoing {
	t := a.announced[c]
	reset := false
	if t == nil {
		if !forceReset && len(v.present[c]) == 0 {
			return out
		}
		t = &announcedState{}
		reset = true
		a.announced[c] = t
	}
	list := v.members(c)
	joins, leaves := diffMembers(t.list, list)
	if !reset && len(joins)+len(leaves) == 0 {
		return out
	}
	t.list = list
	t.notBefore = now.Add(a.spacing)
	t.confirmAt = now.Add(a.confirmAfter)
	a.confirms = append(a.confirms, deadline{t.confirmAt, c})
	return a.send(out, now, c, t, reset, joins, leaves)
}

// confirmList appends a confirmation of the member list. An empty conversation is then dropped.
func (a *announcer) confirmList(out []outgoing, now time.Time, c status.ConversationID, v *view) []outgoing {
	t := a.announced[c]
	if a.pending[c] != nil { // a change is about to be announced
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
	t.confirmAt = pause.Deadline(now, a.repeatEvery)
	a.repeats = append(a.repeats, deadline{t.confirmAt, c})
	return out
}

// send splits the changes into one or more announcements.
func (a *announcer) send(out []outgoing, now time.Time, c status.ConversationID, t *announcedState, reset bool, joins []Member, leaves []Departure) []outgoing {
	for first := true; first || len(joins)+len(leaves) > 0; first = false {
		j := min(len(joins), maxChangesPerAnnouncement)
		l := min(len(leaves), maxChangesPerAnnouncement)
		m := Announcement{
			Version: max(t.version+1, uint64(now.UnixMilli())), After: t.version, Reset: reset && first,
			Joins: append([]Member{}, joins[:j]...), Leaves: append([]Departure{}, leaves[:l]...),
		}
		if m.Reset {
			m.After = 0
		}
		t.version = m.Version
		joins = joins[j:]
		leaves = leaves[l:]
		out = append(out, outgoing{status.PresenceSubject(c), m})
		a.sent++
	}
	return out
}

// announceAllLeft announces that all members have left. It is used when the last node stops.
func (a *announcer) announceAllLeft(now time.Time) (out []outgoing) {
	for c, t := range a.announced {
		if joins, leaves := diffMembers(t.list, nil); len(leaves) > 0 {
			out = a.send(out, now, c, t, false, joins, leaves)
		}
	}
	return out
}

// next returns when step next has work to do, or zero if it has none.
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

// earlier returns the earlier of two times, where zero means never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() {
		return b
	}
	if !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
