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
	// maxEagerWatchers is up to how many channels a join updates the roster at once, so that
	// its presence_state includes itself. Larger ones wait for announcements, which are batched.
	maxEagerWatchers = 50
	// recheckDelay is how long this node's view may lag behind another node's announcement.
	recheckDelay = time.Second
)

// meta is one connection of a user.
type meta struct {
	user   status.UserID
	since  int64 // Unix milliseconds at which the user arrived
	number int   // among the user's connections
}

// metasOf lists the connections of the members that arrived first.
func metasOf(members []presence.Member) (all []meta) {
	for _, m := range members {
		for i := range min(m.Connections, maxMetas-len(all)) {
			all = append(all, meta{m.User, m.Since.UnixMilli(), i})
		}
	}
	return all
}

// without returns the metas of a that b lacks.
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

// byUser is the form of presence_state, and of both halves of presence_diff. It is never nil.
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

// rosters are those of the conversations that have a channel.
type rosterSet struct {
	fanout  *fanout.Fanout
	members func(status.ConversationID) []presence.Member // may be nil

	mu   sync.Mutex // guards open, and each roster's holders
	open map[status.ConversationID]*roster
}

// roster is what all channels of a conversation have been told about its presence. An
// announcement only prompts it to list the members again, so a lost one corrupts nothing.
type roster struct {
	set          *rosterSet
	conversation status.ConversationID
	refs         int

	subscribing sync.Mutex // guards up while there are holders
	up          *fanout.Subscription

	mu       sync.Mutex // guards what follows
	metas    []meta
	watchers map[*channel]*clientconn.Subscription
	recheck  *time.Timer // nil until the first announcement
	failed   bool        // the fan-out has ended up
}

// acquire returns the conversation's roster once it hears announcements. Call release after it.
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

// release ends what acquire, and perhaps watch, began.
func (r *roster) release(ch *channel) {
	r.mu.Lock()
	if delete(r.watchers, ch); len(r.watchers) == 0 && r.recheck != nil {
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

// forgetLocked has later joins make a new roster; rosters.mu is held.
func (r *roster) removeLocked() {
	if r.set.open[r.conversation] == r {
		delete(r.set.open, r.conversation)
	}
}

// watch sends the channel presence_state, and from then on presence_diff, counted in sub.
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
	joins, leaves := difference(now, r.metas), difference(r.metas, now)
	r.metas = now
	if len(joins)+len(leaves) == 0 || len(r.watchers) == 0 {
		return
	}
	diff := broadcast(r.conversation, "presence_diff", marshal(map[string]any{"joins": byUser(joins), "leaves": byUser(leaves)}))
	encoded := map[format][]byte{}
	for ch, sub := range r.watchers {
		f := ch.socket.format
		if encoded[f] == nil {
			encoded[f] = f.append(nil, diff)
		}
		sub.Outbox().Deliver(sub.Tally(), encoded[f], false)
	}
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
		go ch.end(eventError) // it unsubscribes, and the fan-out may hold its locks
	}
}
