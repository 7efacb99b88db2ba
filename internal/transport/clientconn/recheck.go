package clientconn

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/status"
)

// This file applies only with an external directory, which need not report that a member was removed (ADR 0061).

// Gate implements fanout.GatedReceiver.
func (sub *Subscription) Gate() fanout.Gate {
	if sub.gate == nil {
		return nil
	}
	return sub.gate
}

// needsGate reports whether the directory decides on the conversation, and may change without reporting it.
func (s *Session) needsGate(c status.ConversationID) bool {
	return s.hub.deps.Access.NeedsConfirmations() && s.Grant().Covers(c)
}

// installGate gives the admitted subscriptions of one conversation a gate, and has the session checked while
// it receives nothing. began is when their admission did.
func (s *Session) installGate(subs []*Subscription, began time.Time) {
	if len(subs) == 0 || !s.needsGate(subs[0].conversation) {
		return
	}
	c := subs[0].conversation
	gate := s.hub.deps.Access.NewGate(s.ctx, began, func(ctx context.Context) (time.Time, bool) { return s.confirmAccess(ctx, c) })
	for _, sub := range subs {
		sub.gate = gate
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.credential != nil { // otherwise release has run
		s.hub.recheckScheduler.Add(directory.TurnOf(s.grant.User), s)
	}
}

// stopRechecksLocked reverses installGate. mu must be held.
func (s *Session) stopRechecksLocked() {
	if s.grant != nil && s.hub.deps.Access.NeedsConfirmations() {
		s.hub.recheckScheduler.Remove(directory.TurnOf(s.grant.User), s)
	}
}

func (s *Session) confirmAccess(ctx context.Context, c status.ConversationID) (began time.Time, ok bool) {
	cred := s.currentCredential()
	if cred == nil {
		return time.Time{}, false
	}
	return cred.Confirm(ctx, c, s.Grant().User)
}

// recheckSubscriptions ends the subscriptions that have lost access, even if nothing arrives for them.
func (s *Session) recheckSubscriptions() {
	s.mu.Lock()
	conversations := slices.Collect(maps.Keys(s.subsByConversation))
	s.mu.Unlock()
	for _, c := range conversations {
		if s.needsGate(c) {
			s.hub.running.Go(func() { s.confirmAccess(s.ctx, c) }) // exits after the check, or with the session
		}
	}
}

// isWithheld reports whether the subscription's statuses wait for a check.
func (sub *Subscription) isWithheld() bool { return sub.gate != nil && !sub.gate.IsOpen() }
