package phoenix

import (
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/transport/cursor"
	"github.com/statuswire/statuswire/status"
)

// The refs of a page that returns after disconnect() can look like those of a fresh page with a
// few more channels. What the page does next decides: a fresh page says which categories it wants,
// while a page that has subscribed once says nothing.

// eventRestore is the request that the server queues for a page that has said nothing. It is not
// UTF-8, so no client can send it.
const eventRestore = "\xffrestore"

// startUndecided is like start, for a join that may be a fresh page's.
func (ch *channel) startUndecided(op subscribeOp, previous checkpoint.Channel, known []status.Category) *failure {
	switch {
	case !slices.Equal(ch.params.categories, previous.Params):
		// Another page.
	case len(previous.Params) > 0 && !ch.params.from.Snapshot:
		return ch.start(op, previous, known)
	case len(previous.Params) == 0 && len(previous.Categories) > 0:
		s := ch.socket
		ch.undecided = &previous
		time.AfterFunc(resubscribeWindow, func() { s.requests.add(frame{topic: ch.topic, event: eventRestore}, s.handle) })
	}
	return ch.start(op, checkpoint.Channel{}, known)
}

// decideBySubscription gives an undecided channel only the named categories. If those are the
// earlier ones, the page may subscribe after every join, so it gets what it would have missed.
func (ch *channel) decideBySubscription(named []status.Category) {
	previous := ch.undecided
	ch.undecided = nil
	hasOwnStart := ch.params.from.Resumed || ch.params.from.Snapshot
	if previous != nil && slices.Equal(named, previous.Categories) && !hasOwnStart {
		ch.params.from = cursor.After(previous.Position)
		ch.owesMark = previous.AtStart
	}
}

// restore continues the earlier channel, if this one is still undecided.
func (ch *channel) restore() {
	previous := ch.undecided
	if previous == nil {
		return
	}
	ch.undecided = nil
	if ch.start(subscribeOp{request: frame{event: eventRestore}}, *previous, nil) != nil {
		ch.socket.resumption.setDecided(ch.conversation)
		ch.end(eventError) // the rejoin tries again, and can report the error
	}
}

func (r *resumption) setDecided(c status.ConversationID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ch := r.channels[c]; ch != nil {
		ch.isUndecided = false
	}
}
