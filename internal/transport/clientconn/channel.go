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
func (b *Browser) Enter(c status.ConversationID) clienterr.Refusal {
	g, subject := b.Grant(), status.PresenceSubject(c)
	if g.CanSubscribe(subject, "") || g.CanSubscribe(status.ConversationSubjects(c), "") {
		return clienterr.Refusal{}
	}
	_, r := b.join(subject, g, func() clienterr.Refusal { return clienterr.Refusal{} })
	return r
}

// Abandon releases what Admit counted for subscriptions that will not be kept.
func (b *Browser) Abandon(subs ...*Subscription) { b.uncount(subs...) }

// DirectoryVersion changes whenever access to any conversation may have changed.
func (b *Browser) DirectoryVersion() uint64 { return b.hub.deps.Access.Changes() }

// Borrow names the upstream subscription that must catch up before lost access ends sub.
// The transport owns it, and may replace it. Call Borrow before Keep.
func (sub *Subscription) Borrow(up *atomic.Pointer[fanout.Subscription]) { sub.borrowed = up }

// Prepaid makes sub part of a subscription change that was counted earlier. Call it before
// Admit.
func (sub *Subscription) Prepaid() { sub.prepaid = true }

// source is the upstream subscription that delivers for sub, or nil.
func (sub *Subscription) source() *fanout.Subscription {
	if sub.borrowed != nil {
		return sub.borrowed.Load()
	}
	return sub.upstream
}
