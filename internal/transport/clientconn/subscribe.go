package clientconn

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// Subscribe has the receiver get what the subscription is for, from now on: the server
// has the interest when it returns. Kept is false when it does not: for the reason that is refused,
// because the fan-out has ended it already, which the dialect was told, or because the browser is
// closed: what is passing must not end a subscription for good, as nobody sends a SUB a second time.
func (b *Browser) Subscribe(sub *Subscription, to fanout.Receiver) (r clienterr.Refusal, kept bool) {
	defer b.changes.ExcludeBusyTime(time.Now(), time.Now)
	switch r := b.admit(b.persist, sub); {
	case r.Passing():
		b.Close(clienterr.ClosePassing(clienterr.ReasonUnavailable))
		return clienterr.Refusal{}, false
	case r.Is():
		return r, false
	}
	resumed := false
	if sub.conversation != "" {
		var err error
		if resumed, err = b.listen(sub, to); err != nil {
			b.uncount(sub)
			r := b.UpstreamFailed(sub.subject, err)
			if !fanout.IsRefusal(err) {
				b.Close(clienterr.ClosePassing(clienterr.ReasonUnavailable))
				r = clienterr.Refusal{}
			}
			return r, false
		}
	}
	if b.Keep(sub) {
		if resumed { // it may move on at once, and would have again all that it had missed
			sub.upstream.WhenCaughtUp(func() { b.hub.receipts.CallSoon(b) })
		}
		return clienterr.Refusal{}, true
	}
	b.endSub(sub)
	b.uncount(sub)
	if b.isOver(sub) {
		return clienterr.Refusal{}, false
	}
	return clienterr.LostAccess(sub.conversation), false
}

// UpstreamFailed is the refusal of what the fan-out could not subscribe to. That there is
// no room it has told already.
func (b *Browser) UpstreamFailed(subject string, err error) clienterr.Refusal {
	switch {
	case errors.Is(err, fanout.ErrFull):
		return clienterr.Refusal{Why: metrics.RefusalUnavailable, Reason: clienterr.ReasonUpstreamFull}
	case errors.Is(err, fanout.ErrGroups):
		return clienterr.ManyGroups(fanout.MaxGroups)
	}
	b.hub.opts.Logger.Error("failed to subscribe upstream", "subject", subject, "error", err)
	return clienterr.Refusal{Why: metrics.RefusalUnavailable, Reason: clienterr.ReasonUpstreamFails}
}

// Admit decides on SUBs, all or none of them, of one conversation, and counts
// them.
func (b *Browser) Admit(subs ...*Subscription) clienterr.Refusal { return b.admit(b.join, subs...) }

// joiner has the grant cover the conversation that the subject reaches into: see join.
type joiner func(subject string, g *session.Grant, before func() clienterr.Refusal) (*session.Grant, clienterr.Refusal)

// admit is Admit with a way to join. SUBs are counted before the grant grows: what a limit
// refuses costs no callout.
func (b *Browser) admit(join joiner, subs ...*Subscription) clienterr.Refusal {
	counted := false
	changes := b.hub.deps.Access.Changes()
	count := func() clienterr.Refusal {
		if counted {
			return clienterr.Refusal{}
		}
		for _, sub := range subs {
			sub.op = b.hub.subOp(b.ctx, sub.subject)
		}
		if v := b.count(subs); v.Refused() {
			return clienterr.By(v)
		}
		counted = true
		return clienterr.Refusal{}
	}
	r := clienterr.Refusal{}
	for i := 0; i < len(subs) && !r.Is(); i++ {
		sub := subs[i]
		g := b.Grant()
		r = access.Subscribe(g, sub.subject, sub.queue, func(g *session.Grant) (*session.Grant, clienterr.Refusal) {
			return join(sub.subject, g, count)
		})
	}
	if !r.Is() {
		r = count()
	}
	if r.Is() && counted {
		b.uncount(subs...)
	}
	if !r.Is() {
		b.recount(subs, changes)
	}
	return r
}

// persist is join that waits while no decision is to be had.
func (b *Browser) persist(subject string, g *session.Grant, before func() clienterr.Refusal) (*session.Grant, clienterr.Refusal) {
	return b.hub.deps.Access.RetryDecision(b.ctx, func() (*session.Grant, clienterr.Refusal) { return b.join(subject, g, before) })
}

// join tries to have the grant cover the conversation that the subject reaches
// into: SUB is the join. before is asked when the user may and a callout is
// about to be made, each time. It returns the grant of then, and why it does not cover the
// conversation if it does not.
func (b *Browser) join(subject string, g *session.Grant, before func() clienterr.Refusal) (*session.Grant, clienterr.Refusal) {
	c, ok := status.ConversationOf(subject)
	if !ok || g.Covers(c) {
		return g, clienterr.Refusal{}
	}
	ctx, cancel := b.hub.deps.Access.WithLoginTimeout(b.ctx)
	defer cancel()
	cred, restored := b.credentialOf(), b.restores(subject)
	if r := b.hub.deps.Access.RequestJoin(ctx, b, c, g.User, cred, restored); r.Is() {
		return g, r
	}
	if r := before(); r.Is() {
		return g, r
	}
	if err := cred.Join(ctx, b, c, restored); err != nil {
		return g, b.joinFailed(err)
	}
	b.ApplyGrant() // the grant may have grown for another browser before
	g = b.Grant()
	if !g.Covers(c) {
		return g, clienterr.Refusal{Why: metrics.RefusalConversation, Reason: status.NotTheirs(string(c))}
	}
	return g, clienterr.Refusal{}
}

// restores is true when a SUB of the subject brings back what the user had before a
// reconnect.
func (b *Browser) restores(subject string) bool {
	return b.changes.Check(time.Now(), subject).Free
}

func (b *Browser) joinFailed(err error) clienterr.Refusal {
	var denial *session.Denial
	if errors.As(err, &denial) && denial.Final {
		return clienterr.Refusal{Why: metrics.RefusalToken, Reason: denial.Reason}
	}
	if r := access.Refusal(err); r.Is() {
		return r
	}
	b.hub.opts.Logger.Warn("no authorization decision for joining a conversation", "remote", b.remote, "error", err)
	return clienterr.Refusal{Why: metrics.RefusalUnavailable, Reason: clienterr.ReasonUnavailable}
}

// Keep enters the subscription. It is false when access was lost meanwhile, or
// the fan-out has ended it already.
func (b *Browser) Keep(sub *Subscription) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.grant.CanSubscribe(sub.subject, sub.queue) {
		b.markLocked(sub.subject)
		return false
	}
	if sub.over {
		b.leaveMarkLocked(sub)
		return false
	}
	b.subs[sub.sid] = sub
	b.usedLocked(sub.conversation)
	b.markLocked(sub.subject)
	b.presentLocked(sub.conversation, 1)
	return true
}

// isOver is true when the fan-out has ended the subscription.
func (b *Browser) isOver(sub *Subscription) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return sub.over
}

// drop ends a subscription.
func (b *Browser) drop(sub *Subscription) {
	b.mu.Lock()
	b.forgetLocked(sub)
	b.mu.Unlock()
	b.endSub(sub)
}

// forgetLocked takes the subscription out and gives back what it counted; mu is
// held. A second time changes nothing.
func (b *Browser) forgetLocked(sub *Subscription) {
	if b.subs[sub.sid] != sub {
		return
	}
	delete(b.subs, sub.sid)
	b.usedLocked(sub.conversation)
	b.markLocked(sub.subject)
	b.meter.Unsub(sub.op)
	b.presentLocked(sub.conversation, -1)
}

// endSub stops the messages of a subscription that is entered no more.
func (b *Browser) endSub(sub *Subscription) {
	b.out.End(&sub.tally)
	if sub.feed != nil {
		sub.feed.Close()
	}
	if sub.upstream != nil {
		b.hub.deps.Fanout.Unsubscribe(sub.upstream)
	}
}

// Unsubscribe ends the subscription when it has had most messages in all, 0 for now. It
// always passes, and counts as a change.
func (b *Browser) Unsubscribe(sub *Subscription, most int) {
	b.countUnsub(sub)
	if most == 0 || b.out.Limit(&sub.tally, most) {
		b.drop(sub)
	}
}

// Sub is the subscription of that name; nil when there is none.
func (b *Browser) Sub(sid string) *Subscription {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.subs[sid]
}

// Subs returns the subscriptions of now.
func (b *Browser) Subs() []*Subscription {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Values(b.subs))
}

// Inboxes are the subscriptions that get an answer on the subject.
func (b *Browser) Inboxes(subject string) (match []*Subscription) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, sub := range b.subs {
		if sub.upstream == nil && sub.feed == nil && natsproto.Matches(sub.subject, subject) {
			match = append(match, sub)
		}
	}
	return match
}

// Categories are those of the conversation.
func (b *Browser) Categories(c status.ConversationID) []string {
	return b.hub.deps.Access.Categories(b.ctx, c)
}
