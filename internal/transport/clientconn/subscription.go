package clientconn

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/latest"
	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
	"github.com/statuswire/statuswire/status"
)

// Subscription is one subscription of a session.
type Subscription struct {
	// The fields used on delivery are adjacent, for cache locality, as in Outbox.
	session *Session
	sid     string
	tally   sendqueue.Tally

	gap atomic.Pointer[string] // gap header not yet sent to the client

	op               limit.SubOp // how it counts toward the limits
	subject          string
	queue            string
	conversation     status.ConversationID                // "" for an inbox
	upstream         *fanout.Subscription                 // nil for an inbox
	feed             *latest.Feed                         // only for latest.<user>, which has no conversation or upstream
	borrowedUpstream *atomic.Pointer[fanout.Subscription] // see BorrowUpstream; may be nil

	gate   *access.Gate   // nil unless the directory is external; set by Admit
	filter *fanout.Filter // may be nil; written with Session.mu held

	// lastGrant is the last grant that covered the subscription. It is set only between losing
	// access and ending.
	lastGrant atomic.Pointer[session.Grant]

	// Used by resumable sessions; guarded by Session.mu.
	position     streampos.Position // last confirmed position
	hasPosition  bool
	ended        bool // ended by the fan-out
	startUnacked bool // atHistoryStart, as of position

	changeCounted bool            // see SetChangeCounted
	text          livetext.Option // see EnableLiveText

	atHistoryStart atomic.Bool // the next status gets headerHistory
}

// Init initializes a zero Subscription. It does not register it with the session.
func (sub *Subscription) Init(s *Session, subject, queue, sid string) {
	sub.session = s
	sub.sid = sid
	sub.subject = subject
	sub.queue = queue
	sub.conversation, _ = status.ConversationOf(subject)
}

// Subject returns the subject that the client subscribed to.
func (sub *Subscription) Subject() string { return sub.subject }

// Queue returns the queue group, or "" if there is none.
func (sub *Subscription) Queue() string { return sub.queue }

// SID returns the client's id for the subscription.
func (sub *Subscription) SID() string { return sub.sid }

// Conversation returns the subscription's conversation, or "" for an inbox.
func (sub *Subscription) Conversation() status.ConversationID { return sub.conversation }

// ShareUpstream makes the subscription use another receiver's fan-out subscription.
func (sub *Subscription) ShareUpstream(up *fanout.Subscription) { sub.upstream = up }

// Tally returns the message counter used by the outbox.
func (sub *Subscription) Tally() *sendqueue.Tally { return &sub.tally }

// Outbox returns the session's send queue.
func (sub *Subscription) Outbox() *sendqueue.Outbox { return &sub.session.out }

// Counts returns the number of messages delivered and the message limit, which is 0 if there is
// none.
func (sub *Subscription) Counts() (delivered, maxMessages int) {
	return sub.session.out.Counts(&sub.tally)
}

// Drop ends the subscription.
func (sub *Subscription) Drop() { sub.session.drop(sub) }

// MayReceive reports whether the grant allows a message on subject. A grant can deny some
// subjects of an allowed wildcard.
func (sub *Subscription) MayReceive(subject string) bool {
	g := sub.session.filter.Load()
	return g == nil || cmp.Or(sub.lastGrant.Load(), g).CanReceive(subject, sub.queue)
}

// MaySeeRuns reports whether no deny rule of the grant hides the conversation's runs.
func (sub *Subscription) MaySeeRuns(c status.ConversationID) bool {
	g := sub.session.denying.Load()
	return g == nil || !cmp.Or(sub.lastGrant.Load(), g).HidesRuns(c)
}

// Filtered reports whether MayReceive can return false.
func (sub *Subscription) Filtered() bool { return sub.session.filter.Load() != nil }

// HasRoom implements fanout.Pacer.
func (sub *Subscription) HasRoom() bool { return sub.session.out.HasCapacity() }

// Ready implements fanout.Pacer.
func (sub *Subscription) Ready(ctx context.Context) error {
	if sub.session.HasHistory() {
		sub.session.awaitAllowance(ctx)
		if err := sub.session.awaitWindow(ctx); err != nil {
			return err
		}
	}
	return sub.session.out.WaitForCapacityOrCancel(ctx, sub, fanout.MaxPacedBytes)
}

// User implements fanout.Pacer.
func (sub *Subscription) User() status.UserID { return sub.session.Grant().User }

// Ended implements fanout.Receiver. The client may subscribe again and resume. A client that is
// resumable or begins with the history is disconnected instead of getting an -ERR, so that it
// resubscribes automatically when it reconnects.
func (sub *Subscription) Ended(up *fanout.Subscription, reason string) {
	s := sub.session
	s.mu.Lock()
	sub.ended = true
	if s.subs[sub.sid] == sub {
		s.unregisterLocked(sub)
		s.retainCheckpointLocked(sub)
	}
	canResume := s.HasHistory() && up.Unread()
	s.mu.Unlock()
	s.out.End(&sub.tally)
	if canResume {
		s.Close(clienterr.CloseTransient(clienterr.ReasonUnavailable))
		return
	}
	s.transport.SubscriptionEnded(sub, clienterr.Refusal{Metric: metrics.RefusalUnavailable, Reason: reason})
}
