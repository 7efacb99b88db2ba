package phoenix

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/status"
)

// The events that end a channel. The client rejoins after phx_error, and never after phx_close.
const (
	eventClose = "phx_close"
	eventError = "phx_error"
)

// channel is one join of a topic. Its requests run one at a time, but any goroutine may end it.
type channel struct {
	socket       *Socket
	conversation status.ConversationID
	topic        string
	joinRef      ref
	upstream     atomic.Pointer[fanout.Subscription] // of feed

	// Used by requests alone.
	params  joinParams
	prepaid bool // the join's subscription change also covers the first categories, however late they come

	mu         sync.Mutex // guards what follows; held while replying, so that nothing follows the end
	joined     bool       // the join has its reply
	ended      bool
	present    *clientconn.Subscription // to presence; nil if the grant lacks it
	roster     *roster                  // nil if present is
	categories []category               // in order of subscription; replaced, never modified
	feed       *feed                    // nil without categories
}

// category is a subscription to one category.
type category struct {
	name status.Category
	sub  *clientconn.Subscription
}

func (ch *channel) subscription(subject string) *clientconn.Subscription {
	sub := &clientconn.Subscription{}
	sub.Init(&ch.socket.Browser, subject, "", subject)
	sub.Borrow(&ch.upstream)
	return sub
}

// handle runs a request of this join.
func (ch *channel) handle(f frame) {
	s := ch.socket
	var wrong *failure
	switch f.event {
	case "subscribe_categories":
		wrong = ch.subscribe(f)
	case "unsubscribe_categories":
		wrong = ch.unsubscribe(f)
	case "get_subscriptions":
		s.replyOK(f, map[string]any{"subscribed_categories": ch.subscribed()})
	case "phx_leave":
		ch.leave(f)
	default:
		wrong = unknownEvent(f.event)
	}
	if wrong != nil {
		s.replyError(f, wrong)
	}
}

func (ch *channel) subscribed() []status.Category {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	return names(ch.categories)
}

// names is never nil, so that it encodes as a list.
func names(categories []category) []status.Category {
	all := make([]status.Category, len(categories))
	for i, c := range categories {
		all[i] = c.name
	}
	return all
}

// readChange returns the categories that a request names, and those of them that are not
// subscribed. Only these must exist: a subscribed one may have been retired since.
func (ch *channel) readChange(f frame) (named, others []status.Category, wrong *failure) {
	if named, wrong = parseChange(f.payload); wrong != nil {
		return nil, nil, wrong
	}
	held := ch.subscribed()
	others = slices.DeleteFunc(slices.Clone(named), func(c status.Category) bool { return slices.Contains(held, c) })
	if len(others) > 0 {
		_, wrong = ch.checkCategories(others)
	}
	return named, others, wrong
}

func (ch *channel) subscribe(f frame) *failure {
	_, fresh, wrong := ch.readChange(f)
	if wrong != nil {
		return wrong
	}
	return ch.add(addition{request: f, categories: fresh})
}

func (ch *channel) unsubscribe(f frame) *failure {
	named, _, wrong := ch.readChange(f)
	if wrong != nil {
		return wrong
	}
	ch.mu.Lock()
	defer ch.mu.Unlock()
	var kept []category
	for _, c := range ch.categories {
		if slices.Contains(named, c.name) {
			ch.socket.Unsubscribe(c.sub, 0)
		} else {
			kept = append(kept, c)
		}
	}
	if ch.categories = kept; len(kept) == 0 {
		ch.stopFeedLocked()
	} else {
		ch.feed.set(kept)
	}
	ch.socket.replyOK(f, map[string]any{"subscribed": names(kept)})
	return nil
}

func (ch *channel) leave(f frame) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	wasOpen := ch.endLocked(func(sub *clientconn.Subscription) { ch.socket.Unsubscribe(sub, 0) })
	ch.socket.replyOK(f, struct{}{})
	if wasOpen {
		ch.sendEnd(eventClose)
	}
}

// end ends the channel, and sends the event if the client has joined it.
func (ch *channel) end(event string) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if ch.endLocked((*clientconn.Subscription).Drop) {
		ch.sendEnd(event)
	}
}

// replace ends the channel for another join of its topic. It is true if it was open.
func (ch *channel) replace() bool {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	return ch.endLocked((*clientconn.Subscription).Drop)
}

// lose closes the channel, if sub is one of its subscriptions.
func (ch *channel) lose(sub *clientconn.Subscription) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if slices.Contains(ch.subsLocked(), sub) && ch.endLocked((*clientconn.Subscription).Drop) {
		ch.sendEnd(eventClose)
	}
}

// detach ends the channel with its socket, whose session ends the subscriptions.
func (ch *channel) detach() {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	ch.endLocked(func(*clientconn.Subscription) {})
}

// endLocked stops all deliveries, and is true if the channel was joined and open.
func (ch *channel) endLocked(endSub func(*clientconn.Subscription)) (wasOpen bool) {
	if ch.ended {
		return false
	}
	ch.ended = true
	ch.stopFeedLocked()
	if ch.roster != nil {
		ch.roster.release(ch)
	}
	for _, sub := range ch.subsLocked() {
		endSub(sub)
	}
	ch.categories, ch.present, ch.roster = nil, nil, nil
	ch.socket.unregister(ch)
	return ch.joined
}

func (ch *channel) subsLocked() []*clientconn.Subscription { return subsOf(ch.present, ch.categories) }

func subsOf(present *clientconn.Subscription, categories []category) (all []*clientconn.Subscription) {
	if present != nil {
		all = append(all, present)
	}
	for _, c := range categories {
		all = append(all, c.sub)
	}
	return all
}

func (ch *channel) stopFeedLocked() {
	if ch.feed != nil {
		ch.feed.stop()
		ch.feed = nil
		ch.upstream.Store(nil)
	}
}

// sendEnd names this join, so that a later one of the topic ignores it.
func (ch *channel) sendEnd(event string) {
	ch.socket.send(frame{ch.joinRef, ch.joinRef, ch.topic, event, emptyObject})
}
