package phoenix

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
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
	upstream     atomic.Pointer[fanout.Subscription] // the feed's upstream subscription

	// Used only by request handlers.
	params        joinParams
	changeCounted bool                // the join's change also covers the first categories added
	merged        *mergedTabs         // may be nil
	undecided     *checkpoint.Channel // may be nil; see undecided.go
	returning     *returningPage      // may be nil
	owesMark      bool                // see checkpoint.Channel.AtStart; applies to the next feed
	firstNamed    []status.Category   // see checkpoint.Channel.First
	rejoinedAt    time.Time           // zero unless the join continued a channel

	mu          sync.Mutex // guards the fields below; held while replying, so no reply follows the end
	joined      bool       // the join reply has been sent
	ended       bool
	presenceSub *clientconn.Subscription // nil if the grant does not allow presence
	roster      *roster                  // nil if presenceSub is nil
	categories  []*category              // in order of subscription; replaced, never modified
	feed        *statusFeed              // nil without categories
}

// category is a subscription to one category.
type category struct {
	name status.Category
	sub  *clientconn.Subscription
	// replaysAfter keeps the earlier statuses of a replay from a category that was added to it.
	replaysAfter uint64

	// The last status written; guarded by statusFeed.mu.
	epoch    string
	sequence uint64
}

func (ch *channel) subscription(subject string) *clientconn.Subscription {
	sub := &clientconn.Subscription{}
	sub.Init(&ch.socket.Session, subject, "", subject)
	sub.BorrowUpstream(&ch.upstream)
	return sub
}

// handle runs a request on this channel.
func (ch *channel) handle(f frame) {
	s := ch.socket
	var failed *failure
	switch f.event {
	case "subscribe_categories":
		failed = ch.subscribe(f)
	case "unsubscribe_categories":
		failed = ch.unsubscribe(f)
	case "get_subscriptions":
		ch.decide() // the page may act on the reply
		s.replyOK(f, map[string]any{"subscribed_categories": ch.subscribed()})
	case "phx_leave":
		ch.leave(f)
	default:
		failed = unknownEvent(f.event)
	}
	if failed != nil {
		s.replyError(f, failed)
	}
}

func (ch *channel) subscribed() []status.Category {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	return names(ch.categories)
}

// names returns the category names. The result is never nil, so that it encodes as a JSON
// array.
func names(categories []*category) []status.Category {
	all := make([]status.Category, len(categories))
	for i, c := range categories {
		all[i] = c.name
	}
	return all
}

// readChange returns the categories that a request names, and those among them that are not
// subscribed. Only the latter must exist, because a subscribed category may have been retired.
func (ch *channel) readChange(f frame) (named, unsubscribed []status.Category, failed *failure) {
	if named, failed = parseChange(f.payload); failed != nil {
		return nil, nil, failed
	}
	current := ch.subscribed()
	unsubscribed = slices.DeleteFunc(slices.Clone(named), func(c status.Category) bool { return slices.Contains(current, c) })
	if len(unsubscribed) > 0 {
		failed = ch.checkCategories(unsubscribed)
	}
	return named, unsubscribed, failed
}

func (ch *channel) subscribe(f frame) *failure {
	named, added, failed := ch.readChange(f)
	if failed != nil {
		return failed
	}
	ch.decideBySubscription(named)
	if ch.identifiesTab(named) {
		ch.mu.Lock()
		ch.keepOnlyLocked(func(c status.Category) bool { return slices.Contains(named, c) })
		ch.mu.Unlock()
	}
	if ch.returning != nil && len(named) > 0 {
		return ch.subscribeReturning(f, named, added)
	}
	if len(ch.firstNamed) == 0 {
		ch.firstNamed = named
	}
	return ch.add(subscribeOp{request: f, categories: added})
}

// mergedTabs holds the categories of the tabs that a rejoin could not tell apart.
type mergedTabs struct {
	categories [][]status.Category
	until      time.Time
}

// resubscribeWindow is how soon after a rejoin a page's join callback subscribes again.
const resubscribeWindow = 2 * time.Second

// identifiesTab reports whether the first request after a merged rejoin repeats the subscription
// of one of the tabs. That page subscribes after every join, and wants nothing else.
func (ch *channel) identifiesTab(named []status.Category) bool {
	merged := ch.merged
	ch.merged = nil
	return merged != nil && time.Now().Before(merged.until) && slices.ContainsFunc(merged.categories, func(tab []status.Category) bool {
		return slices.Equal(tab, named)
	})
}

func (ch *channel) unsubscribe(f frame) *failure {
	ch.restore() // a fresh page has nothing to unsubscribe from
	ch.decide()
	named, _, failed := ch.readChange(f)
	if failed != nil {
		return failed
	}
	ch.mu.Lock()
	defer ch.mu.Unlock()
	ch.keepOnlyLocked(func(c status.Category) bool { return !slices.Contains(named, c) })
	ch.socket.replyOK(f, map[string]any{"subscribed": names(ch.categories)})
	return nil
}

// keepOnlyLocked unsubscribes from the other categories.
func (ch *channel) keepOnlyLocked(keep func(status.Category) bool) {
	var kept []*category
	for _, c := range ch.categories {
		if !keep(c.name) {
			ch.socket.Unsubscribe(c.sub, 0)
		} else {
			kept = append(kept, c)
		}
	}
	ch.categories = kept
	if len(kept) == 0 {
		ch.stopFeedLocked()
	} else {
		ch.feed.set(kept)
	}
	if !ch.ended {
		ch.socket.resumption.update(ch)
	}
}

// minJoinTimeout is half of the client's default. A client whose join times out also sends
// phx_leave, and then tries again.
const minJoinTimeout = 5 * time.Second

func (ch *channel) leave(f frame) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	wasOpen := ch.endLocked(func(sub *clientconn.Subscription) { ch.socket.Unsubscribe(sub, 0) })
	mayHaveTimedOut := !ch.rejoinedAt.IsZero() && time.Since(ch.rejoinedAt) >= minJoinTimeout
	if !mayHaveTimedOut || !ch.socket.resumption.keepIfUnread(ch.conversation) {
		ch.socket.resumption.forget(ch.conversation)
	}
	ch.socket.replyOK(f, struct{}{})
	if wasOpen {
		ch.sendEnd(eventClose)
	}
}

// end ends the channel, and sends the event if the client has joined it.
func (ch *channel) end(event string) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if event == eventError && !ch.ended {
		ch.socket.resumption.awaitRejoin(ch.conversation)
	}
	if ch.endLocked((*clientconn.Subscription).Drop) {
		ch.sendEnd(event)
	}
}

// replace ends the channel because its topic is being joined again. It reports whether the
// channel was open.
func (ch *channel) replace() bool {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	ch.socket.resumption.forget(ch.conversation)
	return ch.endLocked((*clientconn.Subscription).Drop)
}

// endIfOwns closes the channel if sub is one of its subscriptions.
func (ch *channel) endIfOwns(sub *clientconn.Subscription) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if !slices.Contains(ch.subsLocked(), sub) {
		return
	}
	ch.socket.resumption.forget(ch.conversation)
	if ch.endLocked((*clientconn.Subscription).Drop) {
		ch.sendEnd(eventClose)
	}
}

// detach ends the channel when its socket closes. The session ends the subscriptions itself.
func (ch *channel) detach() {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	ch.endLocked(func(*clientconn.Subscription) {})
}

// endLocked stops all deliveries, and reports whether the channel was joined and open.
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
	ch.categories = nil
	ch.presenceSub = nil
	ch.roster = nil
	ch.socket.unregister(ch)
	return ch.joined
}

func (ch *channel) subsLocked() []*clientconn.Subscription {
	return subsOf(ch.presenceSub, ch.categories)
}

func subsOf(presenceSub *clientconn.Subscription, categories []*category) (all []*clientconn.Subscription) {
	if presenceSub != nil {
		all = append(all, presenceSub)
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

// sendEnd sends the event with this channel's join_ref, so that a later join of the topic
// ignores it.
func (ch *channel) sendEnd(event string) {
	ch.socket.send(frame{ch.joinRef, ch.joinRef, ch.topic, event, emptyObject})
}
