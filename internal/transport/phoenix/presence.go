package phoenix

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxMetas bounds presence_state, which must fit into a client's queue.
	maxMetas = 2000
	// maxEagerWatchers is the number of channels below which a join updates the roster
	// immediately, so that its presence_state includes the joining user. Larger rosters wait
	// for announcements, which are batched.
	maxEagerWatchers = 50
	// recheckDelay is how long this node's view may lag behind another node's announcement.
	recheckDelay = time.Second
)

// meta is the presence entry for one connection of a user.
type meta struct {
	user   status.UserID
	since  int64 // when the user joined, in Unix milliseconds
	number int   // index among the user's connections
}

// metasOf lists the members' connections in order, up to maxMetas.
func metasOf(members []presence.Member) (all []meta) {
	for _, m := range members {
		for i := range min(m.Connections, maxMetas-len(all)) {
			all = append(all, meta{m.User, m.Since.UnixMilli(), i})
		}
	}
	return all
}

// difference returns the metas of a that are not in b.
func difference(a, b []meta) (rest []meta) {
	has := make(map[meta]bool, len(b))
	for _, m := range b {
		has[m] = true
	}
	for _, m := range a {
		if !has[m] {
			rest = append(rest, m)
		}
	}
	return rest
}

type wireMeta struct {
	Ref   string    `json:"phx_ref"`
	Since time.Time `json:"since"`
}

type wireMetas struct {
	Metas []wireMeta `json:"metas"`
}

// byUser groups metas by user, the format of presence_state and of both halves of
// presence_diff. The result is never nil.
func byUser(metas []meta) map[status.UserID]wireMetas {
	users := map[status.UserID]wireMetas{}
	for _, m := range metas {
		one := wireMeta{fmt.Sprintf("%x-%d", m.since, m.number), time.UnixMilli(m.since).UTC()}
		users[m.user] = wireMetas{append(users[m.user].Metas, one)}
	}
	return users
}

func (ch *channel) sendPresenceState(metas []meta) {
	ch.socket.send(frame{ch.joinRef, noRef, ch.topic, "presence_state", marshal(byUser(metas))})
}

// rosterSet holds the rosters of all conversations that have a channel.
type rosterSet struct {
	fanout  *fanout.Fanout
	members func(status.ConversationID) []presence.Member // may be nil

	mu   sync.Mutex // guards open and each roster's refs
	open map[status.ConversationID]*roster
}

// roster is the presence state that has been sent to all channels of a conversation. An
// announcement only triggers listing the members again, so a lost one does no lasting harm.
type roster struct {
	set          *rosterSet
	conversation status.ConversationID
	refs         int

	subscribing sync.Mutex // guards up while refs > 0
	up          *fanout.Subscription

	mu       sync.Mutex // guards the fields below
	metas    []meta
	watchers map[*channel]*clientconn.Subscription
	waiting  map[*channel]context.CancelFunc // watchers whose gate is closed; see mustWaitLocked
	recheck  *time.Timer                     // nil until the first announcement
	failed   bool                            // the fan-out has ended the subscription
}

// acquire returns the conversation's roster once it is subscribed to announcements. The caller
// must call release.
func (all *rosterSet) acquire(ctx context.Context, c status.ConversationID) (*roster, error) {
	all.mu.Lock()
	r := all.open[c]
	if r == nil {
		r = &roster{set: all, conversation: c, watchers: map[*channel]*clientconn.Subscription{}}
		all.open[c] = r
	}
	r.refs++
	all.mu.Unlock()

	var err error
	r.subscribing.Lock()
	if r.up == nil {
		r.up, err = all.fanout.Subscribe(ctx, status.PresenceSubject(c), "", "", r)
	}
	r.subscribing.Unlock()
	if err != nil {
		r.release(nil)
		return nil, err
	}
	return r, nil
}

// release undoes acquire and, if it was called, watch.
func (r *roster) release(ch *channel) {
	r.mu.Lock()
	delete(r.watchers, ch)
	r.stopWaitingLocked(ch)
	if len(r.watchers) == 0 && r.recheck != nil {
		r.recheck.Stop()
	}
	r.mu.Unlock()

	r.set.mu.Lock()
	r.refs--
	last := r.refs == 0
	if last {
		r.removeLocked()
	}
	r.set.mu.Unlock()
	if last && r.up != nil {
		r.up.Unsubscribe()
	}
}

// removeLocked removes the roster from the set, so that later joins create a new one.
// rosterSet.mu must be held.
func (r *roster) removeLocked() {
	if r.set.open[r.conversation] == r {
		delete(r.set.open, r.conversation)
	}
}

// watch sends presence_state to the channel, followed by a presence_diff for each change. The
// diffs are counted in sub.
func (r *roster) watch(ch *channel, sub *clientconn.Subscription) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.watchers) < maxEagerWatchers {
		r.updateLocked()
	}
	ch.sendPresenceState(r.metas)
	r.watchers[ch] = sub
	if r.failed {
		go ch.end(eventError)
	}
}

func (r *roster) update() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.updateLocked()
}

func (r *roster) updateLocked() {
	if r.set.members == nil {
		return
	}
	now := metasOf(r.set.members(r.conversation))
	before := r.metas
	r.metas = now
	if len(r.watchers) == 0 {
		return
	}
	diff := presenceDiff(before, now)
	if diff == nil {
		return
	}
	bodies := map[format]pushBody{}
	for ch, sub := range r.watchers {
		if r.mustWaitLocked(ch, sub, before) {
			continue
		}
		f := ch.socket.format
		if bodies[f] == nil {
			bodies[f] = f.body(r.conversation, "presence_diff", diff)
		}
		ch.sendPresenceDiff(sub, bodies[f])
	}
}

// presenceDiff returns the payload of presence_diff, or nil if nothing has changed.
func presenceDiff(before, after []meta) []byte {
	joins := difference(after, before)
	leaves := difference(before, after)
	if len(joins)+len(leaves) == 0 {
		return nil
	}
	return marshal(map[string]any{"joins": byUser(joins), "leaves": byUser(leaves)})
}

func (ch *channel) sendPresenceDiff(sub *clientconn.Subscription, body pushBody) {
	sub.Outbox().DeliverUnshared(sub.Tally(), false, func(dst []byte) []byte { return body.append(dst, ch.pushRef()) })
}

// Deliver implements fanout.Receiver.
func (r *roster) Deliver(*fanout.Message, *fanout.Subscription) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.updateLocked()
	if r.recheck == nil {
		r.recheck = time.AfterFunc(recheckDelay, r.update)
	} else {
		r.recheck.Reset(recheckDelay)
	}
}

// Ended implements fanout.Receiver. The clients rejoin after phx_error.
func (r *roster) Ended(*fanout.Subscription, string) {
	r.set.mu.Lock()
	r.removeLocked()
	r.set.mu.Unlock()

	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed = true
	for ch := range r.watchers {
		go ch.end(eventError) // end unsubscribes, and the fan-out may hold its locks here
	}
}

// Deleted implements fanout.Receiver. A deletion does not change who is present.
func (*roster) Deleted(uint64) {}
