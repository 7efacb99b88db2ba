package clientconn

import (
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// This file is for transports whose clients join a conversation first, and then add and
// remove subscriptions that share one upstream subscription.

// JoinConversation extends the grant to the conversation, unless it already covers it.
func (s *Session) JoinConversation(c status.ConversationID) clienterr.Refusal {
	g := s.Grant()
	subject := status.PresenceSubject(c)
	if g.CanSubscribe(subject, "") || g.CanSubscribe(status.ConversationSubjects(c), "") {
		return clienterr.Refusal{}
	}
	_, r := s.join(subject, g, func() clienterr.Refusal { return clienterr.Refusal{} })
	return r
}

// ReleaseAdmitted releases the limits that Admit counted for subscriptions that will not be
// registered.
func (s *Session) ReleaseAdmitted(subs ...*Subscription) { s.refundLimits(subs...) }

// AddRestorable lets the user subscribe to the subjects of an earlier connection, which may have
// been on another node, without a subscription change.
func (s *Session) AddRestorable(subjects []string) { s.changes.AddRestorable(time.Now(), subjects) }

// DirectoryVersion returns a counter that changes whenever access to any conversation may have
// changed.
func (s *Session) DirectoryVersion() uint64 { return s.hub.deps.Access.Changes() }

// BorrowUpstream sets the upstream subscription that must catch up before sub is ended for lost
// access. The transport owns it and may replace it. Call BorrowUpstream before Register.
func (sub *Subscription) BorrowUpstream(up *atomic.Pointer[fanout.Subscription]) {
	sub.borrowedUpstream = up
}

// SetChangeCounted marks sub as part of a subscription change that was already counted. Call it
// before Admit.
func (sub *Subscription) SetChangeCounted() { sub.changeCounted = true }

// source returns the upstream subscription that delivers for sub, or nil.
func (sub *Subscription) source() *fanout.Subscription {
	if sub.borrowedUpstream != nil {
		return sub.borrowedUpstream.Load()
	}
	return sub.upstream
}
