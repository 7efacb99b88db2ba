package clientconn

import (
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// This file is for transports whose clients join a conversation first, and then add and
// remove subscriptions that share one upstream subscription.

// Enter extends the grant to the conversation, if it does not reach into it yet.
func (s *Session) JoinConversation(c status.ConversationID) clienterr.Refusal {
	g, subject := s.Grant(), status.PresenceSubject(c)
	if g.CanSubscribe(subject, "") || g.CanSubscribe(status.ConversationSubjects(c), "") {
		return clienterr.Refusal{}
	}
	_, r := s.join(subject, g, func() clienterr.Refusal { return clienterr.Refusal{} })
	return r
}

// Abandon releases what Admit counted for subscriptions that will not be kept.
func (s *Session) ReleaseAdmitted(subs ...*Subscription) { s.refundLimits(subs...) }

// DirectoryVersion changes whenever access to any conversation may have changed.
func (s *Session) DirectoryVersion() uint64 { return s.hub.deps.Access.Changes() }

// Borrow names the upstream subscription that must catch up before lost access ends sub.
// The transport owns it, and may replace it. Call Borrow before Keep.
func (sub *Subscription) BorrowUpstream(up *atomic.Pointer[fanout.Subscription]) {
	sub.borrowedUpstream = up
}

// Prepaid makes sub part of a subscription change that was counted earlier. Call it before
// Admit.
func (sub *Subscription) SetChangeCounted() { sub.changeCounted = true }

// source is the upstream subscription that delivers for sub, or nil.
func (sub *Subscription) source() *fanout.Subscription {
	if sub.borrowedUpstream != nil {
		return sub.borrowedUpstream.Load()
	}
	return sub.upstream
}
