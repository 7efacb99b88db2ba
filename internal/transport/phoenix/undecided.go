package phoenix

import (
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// A page that has closed its socket itself returns after Back, or starts over with connect(). Its
// refs can also look like those of a fresh page with a few more channels. What the page does next
// decides: after Back it says nothing or repeats its first subscription, and otherwise it names
// the categories that it wants.

// eventRestore is the request that the server queues for a page that has said nothing. It is not
// UTF-8, so no client can send it.
const eventRestore = "\xffrestore"

// startUndecided is like start, but leaves out the categories that the page subscribed to after
// its earlier join.
func (ch *channel) startUndecided(op subscribeOp, previous resumable, known []status.Category) *failure {
	if previous.mayBeFresh {
		hasSameParams := slices.Equal(ch.params.categories, previous.Params)
		startsOver := len(previous.Params) > 0 && ch.params.from.Snapshot
		if !hasSameParams || startsOver {
			return ch.start(op, checkpoint.Channel{}, known)
		}
	}
	certain := previous.Channel
	certain.Categories = slices.DeleteFunc(slices.Clone(previous.Categories), func(c status.Category) bool {
		return ch.isUncertain(previous.Channel, c)
	})
	if len(certain.Categories) < len(previous.Categories) {
		s := ch.socket
		ch.undecided = &previous
		certain.Merged = nil
		time.AfterFunc(resubscribeWindow, func() { s.requests.add(frame{topic: ch.topic, event: eventRestore}, s.handle) })
	}
	return ch.start(op, certain, known)
}

func (ch *channel) isUncertain(previous checkpoint.Channel, c status.Category) bool {
	return previous.Pushed(c) && !slices.Contains(ch.params.categories, c)
}

// decideBySubscription handles the first subscribe_categories of an undecided channel. added are
// the named categories that the channel lacks.
func (ch *channel) decideBySubscription(f frame, named, added []status.Category) *failure {
	previous := ch.undecided
	ch.undecided = nil
	ch.firstNamed = named
	op := subscribeOp{request: f, categories: added}
	continued := previous.continuedBy(named)
	hasOwnStart := previous.mayBeFresh && (ch.params.from.Resumed || ch.params.from.Snapshot)
	if len(continued) > 0 && !hasOwnStart && !slices.ContainsFunc(added, ch.denies) {
		return ch.resume(op, previous.Position, slices.Concat(continued, added))
	}
	failed := ch.add(op)
	if failed != nil { // a refused request changes nothing
		ch.undecided = previous
	}
	return failed
}

// continuedBy returns the categories whose missed statuses a page gets if it subscribes to these.
func (previous *resumable) continuedBy(named []status.Category) []status.Category {
	isNamed := func(tab []status.Category) bool { return slices.Equal(tab, named) }
	repeatsAll := isNamed(previous.Categories) || (!previous.mayBeFresh && slices.ContainsFunc(previous.Merged, isNamed))
	repeatsFirst := len(named) > 0 && slices.Equal(named, previous.First)
	switch {
	case repeatsAll:
		return named
	case previous.mayBeFresh:
		return nil
	case repeatsFirst:
		return previous.Categories
	}
	return slices.DeleteFunc(slices.Clone(named), func(c status.Category) bool { return !slices.Contains(previous.Categories, c) })
}

// restore continues the earlier channel, if this one is still undecided.
func (ch *channel) restore() {
	previous := ch.undecided
	if previous == nil {
		return
	}
	ch.undecided = nil
	uncertain := slices.DeleteFunc(slices.Clone(previous.Categories), func(c status.Category) bool {
		return !ch.isUncertain(previous.Channel, c)
	})
	_ = ch.resume(subscribeOp{request: frame{event: eventRestore}}, previous.Position, uncertain) // it reports phx_error
}

func (ch *channel) restoreIfSamePage() {
	if ch.undecided != nil && !ch.undecided.mayBeFresh {
		ch.restore()
	}
}

// resume adds categories from an earlier position. One feed serves all categories, so it starts
// again. If that fails, the channel ends: the rejoin tries again, and can report the error.
func (ch *channel) resume(op subscribeOp, from streampos.Position, categories []status.Category) *failure {
	resumed := checkpoint.Channel{Params: ch.params.categories, First: ch.firstNamed}
	resumed.Categories, resumed.Position = ch.suspend(from)
	for _, c := range categories {
		if !slices.Contains(resumed.Categories, c) {
			resumed.Categories = append(resumed.Categories, c)
		}
	}
	op.categories = nil // start selects them
	failed := ch.start(op, resumed, nil)
	if failed != nil {
		ch.socket.resumption.setDecided(ch.conversation)
		ch.end(eventError)
	}
	return failed
}

// suspend unsubscribes from the channel's categories, and returns them. It advances p past their
// statuses that were delivered.
func (ch *channel) suspend(p streampos.Position) ([]status.Category, streampos.Position) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	suspended := ch.categories
	feed := ch.feed
	ch.stopFeedLocked()
	ch.categories = nil
	for _, c := range suspended {
		delivered := feed.position()
		advance(&p, c.sub.Subject(), delivered.Epoch, delivered.At(c.sub.Subject()))
		c.sub.Drop()
	}
	return names(suspended), p
}

func (r *resumption) setDecided(c status.ConversationID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ch := r.channels[c]; ch != nil {
		ch.isUndecided = false
	}
}
