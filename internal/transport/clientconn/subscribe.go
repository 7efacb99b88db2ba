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

// Subscribe admits sub and starts delivering to the receiver. On success, nats-server has
// registered the subscription by the time it returns. ok is false if the subscription was
// refused (see r), if the fan-out has already ended it and notified the transport, or if the
// session was closed. Transient failures close the session, because clients resend a SUB only
// after reconnecting.
func (s *Session) Subscribe(sub *Subscription, to fanout.Receiver) (r clienterr.Refusal, ok bool) {
	return s.subscribe(sub, func() (bool, error) { return s.subscribeUpstream(sub, to) })
}

// subscribe implements Subscribe. connect sets sub.upstream, and reports whether it has
// started a replay.
func (s *Session) subscribe(sub *Subscription, connect func() (replays bool, err error)) (r clienterr.Refusal, ok bool) {
	defer s.changes.ExcludeBusyTime(time.Now(), time.Now)
	if s.resumption != nil {
		s.resumption.subReceivedAt = time.Now()
		defer s.resumption.holder.Blocked(s.resumption.subReceivedAt)
	}
	switch r := s.admit(s.joinWithRetry, sub); {
	case r.IsTransient():
		s.Close(clienterr.CloseTransient(clienterr.ReasonUnavailable))
		return clienterr.Refusal{}, false
	case r.IsRefused():
		return r, false
	}
	replays := false
	if sub.conversation != "" {
		var err error
		if replays, err = connect(); err != nil {
			s.refundLimits(sub)
			r := s.UpstreamRefusal(sub.subject, err)
			if !fanout.IsPermanent(err) {
				s.Close(clienterr.CloseTransient(clienterr.ReasonUnavailable))
				r = clienterr.Refusal{}
			}
			return r, false
		}
	}
	if s.Register(sub) {
		s.noteSubscribed(sub)
		if replays && s.resumption != nil { // acknowledge early, or a quick reconnect replays it all again
			sub.upstream.WhenCaughtUp(func() { s.hub.ackScheduler.CallSoon(s) })
		}
		return clienterr.Refusal{}, true
	}
	s.stopDelivery(sub)
	s.refundLimits(sub)
	if s.hasEnded(sub) {
		return clienterr.Refusal{}, false
	}
	return clienterr.LostAccess(sub.conversation), false
}

// UpstreamRefusal converts a fan-out subscribe error to a refusal. It logs the error unless it
// is a capacity limit, which the fan-out reports itself.
func (s *Session) UpstreamRefusal(subject string, err error) clienterr.Refusal {
	switch {
	case errors.Is(err, fanout.ErrUpstreamLimit):
		return clienterr.Refusal{Metric: metrics.RefusalUnavailable, Reason: clienterr.ReasonUpstreamFull}
	case errors.Is(err, fanout.ErrTooManyGroups):
		return clienterr.TooManyGroups(fanout.MaxGroups)
	}
	s.hub.opts.Logger.Error("failed to subscribe upstream", "subject", subject, "error", err)
	return clienterr.Refusal{Metric: metrics.RefusalUnavailable, Reason: clienterr.ReasonUpstreamFailed}
}

// Admit authorizes subscriptions of one conversation and counts them toward the limits, either
// all or none.
func (s *Session) Admit(subs ...*Subscription) clienterr.Refusal { return s.admit(s.join, subs...) }

// joinFunc extends the grant to the subject's conversation; see join.
type joinFunc func(subject string, g *session.Grant, before func() clienterr.Refusal) (*session.Grant, clienterr.Refusal)

// admit is Admit with a custom join function. Subscriptions are counted before the grant is
// extended, so that a limit refusal costs no callout.
func (s *Session) admit(join joinFunc, subs ...*Subscription) clienterr.Refusal {
	counted := false
	changes := s.hub.deps.Access.Changes()
	count := func() clienterr.Refusal {
		if counted {
			return clienterr.Refusal{}
		}
		for _, sub := range subs {
			sub.op = s.hub.subOp(s.ctx, sub.subject)
		}
		if v := s.chargeLimits(subs); v.Refused() {
			return clienterr.ByLimit(v)
		}
		counted = true
		return clienterr.Refusal{}
	}
	r := clienterr.Refusal{}
	began := time.Now()
	if len(subs) > 0 && s.needsGate(subs[0].conversation) { // the grant may be older than a removal
		_, r = join(subs[0].subject, s.Grant(), count)
	}
	for i := 0; i < len(subs) && !r.IsRefused(); i++ {
		sub := subs[i]
		g := s.Grant()
		r = access.Subscribe(g, sub.subject, sub.queue, func(g *session.Grant) (*session.Grant, clienterr.Refusal) {
			return join(sub.subject, g, count)
		})
	}
	if !r.IsRefused() {
		r = count()
	}
	if !r.IsRefused() && len(subs) > 0 {
		r = s.loadRunScope(subs[0].conversation)
	}
	if r.IsRefused() && counted {
		s.refundLimits(subs...)
	}
	if !r.IsRefused() {
		s.installGate(subs, began)
		s.refreshWildcards(subs, changes)
	}
	return r
}

// joinWithRetry is like join, but retries while no decision is available.
func (s *Session) joinWithRetry(subject string, g *session.Grant, beforeCallout func() clienterr.Refusal) (*session.Grant, clienterr.Refusal) {
	return s.hub.deps.Access.RetryDecision(s.ctx, func() (*session.Grant, clienterr.Refusal) { return s.join(subject, g, beforeCallout) })
}

// join tries to extend the grant to the subject's conversation, or confirms one that it covers.
// beforeCallout is called after the access check, before each callout, and can refuse it. join
// returns the resulting grant, and a refusal if that does not cover the conversation.
func (s *Session) join(subject string, g *session.Grant, beforeCallout func() clienterr.Refusal) (*session.Grant, clienterr.Refusal) {
	c, ok := status.ConversationOf(subject)
	if !ok {
		return g, clienterr.Refusal{}
	}
	ctx, cancel := s.hub.deps.Access.WithLoginTimeout(s.ctx)
	defer cancel()
	cred := s.currentCredential()
	if g.Covers(c) {
		return g, s.hub.deps.Access.ConfirmGranted(ctx, c, g.User, cred)
	}
	restored := s.isResubscribe(subject)
	if r := s.hub.deps.Access.RequestJoin(ctx, s, c, g.User, cred, restored); r.IsRefused() {
		return g, r
	}
	if r := beforeCallout(); r.IsRefused() {
		return g, r
	}
	if err := cred.Join(ctx, s, c, restored); err != nil {
		return g, s.joinRefusal(err)
	}
	s.ApplyGrant() // another session may already have extended the grant
	g = s.Grant()
	if !g.Covers(c) {
		return g, clienterr.Refusal{Metric: metrics.RefusalConversation, Reason: status.NotTheirs(string(c))}
	}
	return g, clienterr.Refusal{}
}

// isResubscribe reports whether a SUB to subject restores a subscription that the user had
// before a reconnect.
func (s *Session) isResubscribe(subject string) bool {
	return s.changes.Check(time.Now(), subject).Free
}

func (s *Session) joinRefusal(err error) clienterr.Refusal {
	if denial, ok := errors.AsType[*session.Denial](err); ok && denial.Final {
		return clienterr.Refusal{Metric: metrics.RefusalToken, Reason: denial.Reason}
	}
	if r := access.Refusal(err); r.IsRefused() {
		return r
	}
	s.hub.opts.Logger.Warn("no authorization decision for joining a conversation", "remote", s.remote, "error", err)
	return clienterr.Refusal{Metric: metrics.RefusalUnavailable, Reason: clienterr.ReasonUnavailable}
}

// Register adds an admitted subscription to the session. It returns false if access has since
// been lost or the fan-out has already ended the subscription.
func (s *Session) Register(sub *Subscription) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.grant.CanSubscribe(sub.subject, sub.queue) {
		s.checkpointLocked(sub.subject)
		return false
	}
	if sub.ended {
		s.retainCheckpointLocked(sub)
		return false
	}
	s.subs[sub.sid] = sub
	s.touchLocked(sub.conversation)
	s.checkpointLocked(sub.subject)
	s.updatePresenceLocked(sub.conversation, 1)
	return true
}

// hasEnded reports whether the fan-out has ended the subscription.
func (s *Session) hasEnded(sub *Subscription) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return sub.ended
}

// drop ends a subscription.
func (s *Session) drop(sub *Subscription) {
	s.mu.Lock()
	s.unregisterLocked(sub)
	s.mu.Unlock()
	s.stopDelivery(sub)
}

// unregisterLocked removes the subscription and releases its limits. It is idempotent. mu must
// be held.
func (s *Session) unregisterLocked(sub *Subscription) {
	if s.subs[sub.sid] != sub {
		return
	}
	delete(s.subs, sub.sid)
	s.touchLocked(sub.conversation)
	s.checkpointLocked(sub.subject)
	s.meter.Unsub(sub.op)
	s.updatePresenceLocked(sub.conversation, -1)
}

// stopDelivery stops delivery for an unregistered subscription.
func (s *Session) stopDelivery(sub *Subscription) {
	s.out.End(&sub.tally)
	if sub.feed != nil {
		sub.feed.Close()
	}
	if sub.upstream != nil {
		s.hub.deps.Fanout.Unsubscribe(sub.upstream)
	}
}

// Unsubscribe ends the subscription after maxMessages messages in total, or immediately if that
// is 0. It is never refused, but counts as a change.
func (s *Session) Unsubscribe(sub *Subscription, maxMessages int) {
	s.countUnsub(sub)
	if maxMessages == 0 || s.out.SetMaxMessages(&sub.tally, maxMessages) {
		s.drop(sub)
	}
}

// Sub returns the subscription with the given sid, or nil.
func (s *Session) Sub(sid string) *Subscription {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.subs[sid]
}

// Subs returns a snapshot of the subscriptions.
func (s *Session) Subs() []*Subscription {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.subs))
}

// Inboxes returns the inbox subscriptions that match a reply subject.
func (s *Session) Inboxes(subject string) (match []*Subscription) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sub := range s.subs {
		if sub.upstream == nil && sub.feed == nil && natsproto.Matches(sub.subject, subject) {
			match = append(match, sub)
		}
	}
	return match
}

// Categories returns the categories of the conversation.
func (s *Session) Categories(c status.ConversationID) []string {
	return s.hub.deps.Access.Categories(s.ctx, c)
}
