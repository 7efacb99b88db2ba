package phoenix

import (
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/status"
)

// A page that has closed its socket itself returns after Back, or starts over with connect(). What it
// does next decides: after Back it says nothing or repeats its first subscription, and otherwise it
// names the categories that it wants. Its channel continues with all the earlier ones, but delivers
// nothing until then.

// namingPause ends the subscriptions that a page sends together.
const namingPause = 250 * time.Millisecond

// returningPage is used only by request handlers.
type returningPage struct {
	unnamed  []status.Category // subscribed after the earlier join, and not named again
	hasNamed bool
	timer    *time.Timer // queues eventDecide
}

// eventDecide is the request that the server queues when a returning page has had its time. It is not
// UTF-8, so no client can send it.
const eventDecide = "\xffdecide"

// startReturning is like start, for a page that closed its last socket itself.
func (ch *channel) startReturning(op subscribeOp, previous checkpoint.Channel, known []status.Category) *failure {
	unnamed := slices.DeleteFunc(slices.Clone(previous.Categories), func(c status.Category) bool {
		return !previous.Pushed(c) || slices.Contains(ch.params.categories, c)
	})
	if len(unnamed) == 0 {
		return ch.start(op, previous, known)
	}
	op.holdsFeed = true
	if failed := ch.start(op, previous, known); failed != nil {
		return failed
	}
	s := ch.socket
	timer := time.AfterFunc(resubscribeWindow, func() { s.requests.add(frame{topic: ch.topic, event: eventDecide}, s.handle) })
	ch.returning = &returningPage{unnamed: unnamed, timer: timer}
	return nil
}

// subscribeReturning handles subscribe_categories. added are the named categories that the channel lacks.
func (ch *channel) subscribeReturning(f frame, named, added []status.Category) *failure {
	page := *ch.returning
	isNamed := func(c status.Category) bool { return slices.Contains(named, c) }
	repeatsFirst := !page.hasNamed && len(added) == 0 && slices.Equal(named, ch.firstNamed)
	if repeatsFirst {
		page.unnamed = nil
	}
	page.unnamed = slices.DeleteFunc(slices.Clone(page.unnamed), isNamed)
	if failed := ch.add(subscribeOp{request: f, categories: added, unlisted: page.unnamed}); failed != nil {
		return failed
	}
	if !page.hasNamed {
		ch.firstNamed = named
	}
	page.hasNamed = true
	page.timer.Reset(namingPause)
	ch.returning = &page
	if len(page.unnamed) == 0 {
		ch.decide()
	}
	return nil
}

// decide drops the categories that a returning page has left out, and starts the deliveries.
func (ch *channel) decide() {
	page := ch.returning
	if page == nil {
		return
	}
	ch.returning = nil
	page.timer.Stop()
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if page.hasNamed {
		ch.keepOnlyLocked(func(c status.Category) bool { return !slices.Contains(page.unnamed, c) })
	}
	if ch.feed != nil {
		ch.feed.release()
	}
}
