package phoenix

import (
	"slices"
	"strconv"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/cursor"
	"github.com/statuswire/statuswire/internal/transport/websocket"
	"github.com/statuswire/statuswire/status"
)

// subscribeOp holds the subscriptions that a join or subscribe_categories adds to a channel,
// either all or none.
type subscribeOp struct {
	request     frame
	categories  []status.Category        // not yet subscribed
	presenceSub *clientconn.Subscription // set for a join that may see presence
	available   []status.Category        // non-nil only for a join
	ignored     []status.Category        // named by the join, but not available
	isRejoin    bool
	isForgotten bool              // the page has been here before, but its channel cannot be restored
	holdsFeed   bool              // the new feed delivers nothing until its release
	unlisted    []status.Category // subscribed, but left out of the reply

	// Set by add.
	added  []*category
	roster *roster
	feed   *statusFeed // nil unless these are the channel's only categories
}

// add subscribes and replies. On failure it changes nothing.
func (ch *channel) add(a subscribeOp) *failure {
	s := ch.socket
	for _, name := range a.categories {
		sub := ch.subscription(status.Subject(ch.conversation, name))
		if ch.changeCounted {
			sub.SetChangeCounted()
		}
		added := &category{name: name, sub: sub}
		if ch.returning != nil {
			added.replaysAfter = s.endpoint.deps.Fanout.Newest()
		}
		a.added = append(a.added, added)
	}
	subs := subsOf(a.presenceSub, a.added)
	if r := s.Admit(subs...); r.IsRefused() {
		return s.refuse(subs[len(subs)-1].Subject(), r)
	}
	failed := ch.connect(&a)
	if failed != nil {
		s.ReleaseAdmitted(subs...)
	} else {
		failed = ch.commit(a, subs)
	}
	if failed != nil && a.feed != nil {
		a.feed.stop()
	}
	if failed != nil && a.roster != nil {
		a.roster.release(ch)
	}
	return failed
}

// connect creates the upstream subscriptions that the channel lacks. It may block, so it holds
// no lock.
func (ch *channel) connect(a *subscribeOp) *failure {
	s := ch.socket
	var err error
	if a.presenceSub != nil {
		if a.roster, err = s.endpoint.rosters.acquire(s.Context(), ch.conversation); err != nil {
			return ch.upstreamFailure(a.presenceSub.Subject(), err)
		}
	}
	if len(a.added) == 0 || ch.upstream.Load() != nil {
		return nil
	}
	f := &statusFeed{channel: ch, out: s.Outbox(), format: s.format, joinRef: ch.pushRef(), filter: ch.params.filter, categories: a.added, buffering: true}
	f.atStart = !ch.params.from.Resumed || ch.owesMark
	f.text = ch.params.text
	f.source = a.added[0].sub.RunSource()
	f.gate = a.added[0].sub.Gate()
	if a.holdsFeed {
		f.released = make(chan struct{})
	}
	if f.start, err = cursor.Begin(&s.Session, ch.conversation, ch.params.from); err != nil {
		return failureOf(*websocket.ClosingFor(err))
	}
	subject := status.ConversationSubjects(ch.conversation)
	if f.up, err = f.start.Subscribe(s.Context(), s.endpoint.deps.Fanout, subject, f); err != nil {
		return ch.upstreamFailure(subject, err)
	}
	a.feed = f
	return nil
}

func (ch *channel) upstreamFailure(subject string, err error) *failure {
	s := ch.socket
	if s.IsClosing() {
		return unavailable()
	}
	return s.refuse(subject, s.UpstreamRefusal(subject, err))
}

// commit registers the admitted subscriptions, replies, and starts the deliveries.
func (ch *channel) commit(a subscribeOp, subs []*clientconn.Subscription) *failure {
	s := ch.socket
	ch.mu.Lock()
	defer ch.mu.Unlock()
	// A client whose rejoin has timed out leaves and tries again, and still needs its categories.
	abandoned := ch.ended || (a.isRejoin && s.requests.isWaiting(ch.topic, "phx_leave"))
	if abandoned {
		s.ReleaseAdmitted(subs...)
		return unavailable()
	}
	for i, sub := range subs {
		if !s.Register(sub) {
			s.ReleaseAdmitted(subs[i:]...)
			for _, registered := range subs[:i] {
				registered.Drop()
			}
			return s.refuse(sub.Subject(), clienterr.LostAccess(ch.conversation))
		}
	}
	ch.joined = true
	ch.categories = slices.Concat(ch.categories, a.added)
	if a.feed != nil {
		// Store it before replying: after the reply, losing access must wait for earlier
		// statuses to be delivered.
		ch.upstream.Store(a.feed.up)
		ch.feed = a.feed
	}
	s.resumption.update(ch)
	if a.request.event != eventRestore {
		s.replyOK(a.request, ch.responseLocked(a))
	}
	if a.isForgotten {
		first := strconv.FormatUint(s.endpoint.deps.Fanout.Newest()+1, 10)
		s.Outbox().Put(s.format.gap(ch.conversation, first).append(nil, ch.pushRef()))
	}
	switch {
	case a.presenceSub != nil:
		ch.presenceSub = a.presenceSub
		ch.roster = a.roster
		ch.changeCounted = true
		a.roster.watch(ch, a.presenceSub)
	case a.available != nil:
		ch.sendPresenceState(nil)
	}
	switch {
	case a.feed != nil:
		ch.changeCounted = false
		ch.owesMark = false
		ch.params.from = cursor.Request{} // later categories start when they are subscribed
		if !a.holdsFeed {
			a.feed.flush()
		}
	case ch.feed != nil:
		ch.feed.set(ch.categories)
	}
	return nil
}

func (ch *channel) responseLocked(a subscribeOp) map[string]any {
	response := map[string]any{}
	if a.available != nil {
		response["available_categories"] = a.available
	}
	if len(a.ignored) > 0 {
		response["ignored_categories"] = a.ignored
	}
	if a.available == nil || ch.params.extended {
		response["subscribed"] = slices.DeleteFunc(names(ch.categories), func(c status.Category) bool { return slices.Contains(a.unlisted, c) })
	}
	if a.feed != nil && ch.params.extended {
		response["event_id"] = a.feed.openingID()
	}
	return response
}
