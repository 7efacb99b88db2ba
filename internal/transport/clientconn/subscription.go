package clientconn

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/latest"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
	"github.com/statuswire/statuswire/status"
)

// Subscription is one subscription of a browser.
type Subscription struct {
	// What a delivery reads stands together, as in Outbox.
	session *Session
	sid     string
	tally   sendqueue.Tally

	gap atomic.Pointer[string] // of statuses, not told to the browser yet

	op               limit.SubOp // as the meter sees it
	subject          string
	queue            string
	conversation     status.ConversationID                // "" for an inbox
	upstream         *fanout.Subscription                 // nil for an inbox
	feed             *latest.Feed                         // of a subscription to latest.<user>, which has no conversation and no upstream
	borrowedUpstream *atomic.Pointer[fanout.Subscription] // see Borrow; nil for none

	filter *fanout.Filter // nil for none; written with Browser.mu held

	// lostWith is the last grant that covered it, from when access was lost until it
	// ends; else nil.
	lastGrant atomic.Pointer[session.Grant]

	// Of a resumable browser; guarded by Browser.mu.
	position    streampos.Position // how far it has arrived
	hasPosition bool               // that is known
	ended       bool               // the fan-out has ended it

	changeCounted bool // see Prepaid
}

// Init makes the zero value a subscription of the browser that nothing knows yet.
func (sub *Subscription) Init(s *Session, subject, queue, sid string) {
	sub.session, sub.sid, sub.subject, sub.queue = s, sid, subject, queue
	sub.conversation, _ = status.ConversationOf(subject)
}

// Subject, Queue and SID are as the browser has asked for it.
func (sub *Subscription) Subject() string { return sub.subject }

// Queue is its queue group; "" for none.
func (sub *Subscription) Queue() string { return sub.queue }

// SID is the browser's name for it.
func (sub *Subscription) SID() string { return sub.sid }

// Conversation is what it is in; "" for an inbox.
func (sub *Subscription) Conversation() status.ConversationID { return sub.conversation }

// ListenBy has the subscription share what another receiver has of the fan-out.
func (sub *Subscription) ShareUpstream(up *fanout.Subscription) { sub.upstream = up }

// Tally counts its messages, for Outbox.
func (sub *Subscription) Tally() *sendqueue.Tally { return &sub.tally }

// Outbox is where its messages go.
func (sub *Subscription) Outbox() *sendqueue.Outbox { return &sub.session.out }

// Counts returns how many messages it got, and how many it may get in all, 0 for any.
func (sub *Subscription) Counts() (delivered, maxMessages int) {
	return sub.session.out.Counts(&sub.tally)
}

// Drop ends it.
func (sub *Subscription) Drop() { sub.session.drop(sub) }

// MayReceive is false for a message that the grant denies, although it allows the
// subscription.
func (sub *Subscription) MayReceive(subject string) bool {
	g := sub.session.filter.Load()
	return g == nil || cmp.Or(sub.lastGrant.Load(), g).CanReceive(subject, sub.queue)
}

// Filtered is true when MayReceive is false for some messages.
func (sub *Subscription) Filtered() bool { return sub.session.filter.Load() != nil }

// HasRoom implements fanout.Pacer.
func (sub *Subscription) HasRoom() bool { return sub.session.out.HasCapacity() }

// Ready implements fanout.Pacer.
func (sub *Subscription) Ready(ctx context.Context) error {
	return sub.session.out.WaitForCapacityOrCancel(ctx, sub, fanout.PieceBytes)
}

// User implements fanout.Pacer.
func (sub *Subscription) User() status.UserID { return sub.session.Grant().User }

// Ended implements fanout.Receiver. The browser may subscribe again and go on. One that is
// resumable does so by itself when it comes back, which an -ERR would keep it from.
func (sub *Subscription) Ended(up *fanout.Subscription, reason string) {
	s := sub.session
	s.mu.Lock()
	sub.ended = true
	if s.subs[sub.sid] == sub {
		s.unregisterLocked(sub)
		s.retainCheckpointLocked(sub)
	}
	canResume := sub.hasPosition && up.Unread()
	s.mu.Unlock()
	s.out.End(&sub.tally)
	if canResume {
		s.Close(clienterr.ClosePassing(clienterr.ReasonUnavailable))
		return
	}
	s.transport.SubscriptionEnded(sub, clienterr.Refusal{Why: metrics.RefusalUnavailable, Reason: reason})
}
