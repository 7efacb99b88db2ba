package clientconn

import (
	"context"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// ApplyGrant adopts the credential's current grant, which immediately applies to all new
// operations. Subscriptions that it no longer covers end after the statuses stored so far have
// been delivered. It returns false if there is no grant.
func (s *Session) ApplyGrant() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.credential == nil {
		return false
	}
	// Read the grant with mu held, so that an older grant never replaces a newer one.
	g := s.credential.Grant()
	if g == nil {
		return false
	}
	before := s.grant
	s.grant = g
	s.setRulesLocked(g)
	var lost []*Subscription
	for _, sub := range s.subs {
		if sub.lastGrant.Load() == nil && !g.CanSubscribe(sub.subject, sub.queue) {
			sub.lastGrant.Store(before)
			lost = append(lost, sub)
			s.checkpointLocked(sub.subject)
		}
	}
	if g.HasDenyRules() {
		s.denying.Store(g)
	} else {
		s.denying.Store(nil)
	}
	if before != g {
		s.recheckFeedsLocked()
	}
	if g.Filters() {
		s.filter.Store(g)
	} else {
		s.filter.Store(nil)
	}
	if len(lost) > 0 {
		// Adding to running is safe: the session's goroutine is still counted, because release
		// clears the credential before that goroutine exits.
		s.settling.Add(1)
		s.hub.settling.Add(1)
		s.hub.running.Go(func() { // ends after Options.SettleTimeout, or with the session
			defer s.hub.settling.Add(-1)
			defer s.settling.Add(-1)
			s.endAfterSettle(lost)
		})
	}
	return true
}

// A loss of access is confirmed only when its subscriptions have ended. Until then they may deliver
// what is published after the confirmation.

const (
	settlePollInterval = 200 * time.Microsecond
	// maxSettleWait exceeds the default of Options.SettleTimeout. It ends the wait on a server where
	// other subscriptions keep losing access.
	maxSettleWait = 400 * time.Millisecond
)

// AwaitChanges returns nil when the revocations that were reported so far have ended their
// subscriptions. If conversations is set, so must the changes of conversations.
func (h *Hub) AwaitChanges(ctx context.Context, conversations bool) error {
	if !pollUntil(ctx, h.deps.Access.Progress(conversations)) {
		return ctx.Err()
	}
	limited, cancel := context.WithTimeout(ctx, maxSettleWait)
	defer cancel()
	if !pollUntil(limited, func() bool { return h.settling.Load() == 0 }) {
		return ctx.Err() // nil after maxSettleWait
	}
	return nil
}

// awaitSettled returns when the subscriptions outside the session's grant have ended.
func (s *Session) awaitSettled() {
	pollUntil(s.ctx, func() bool { return s.settling.Load() == 0 })
}

// pollUntil returns false if ctx ends first.
func pollUntil(ctx context.Context, isDone func() bool) bool {
	backoff := pause.Backoff{First: settlePollInterval, Max: 50 * settlePollInterval}
	for !isDone() {
		if !backoff.Wait(ctx.Done()) {
			return false
		}
	}
	return true
}

// endAfterSettle ends subscriptions that lost access, after delivering the statuses that the
// stream had already acknowledged. It waits at most Options.SettleTimeout. This relies on
// nats-server 2.15.2 queuing a status for the fan-out before its acknowledgement, on a single
// queue drained by one goroutine (server/stream.go:7486, 7517 and 8618).
func (s *Session) endAfterSettle(lost []*Subscription) {
	ctx, cancel := context.WithTimeout(s.ctx, s.hub.opts.SettleTimeout)
	defer cancel()
	var settling sync.WaitGroup
	s.recordRevoked(lost)
	for _, sub := range lost {
		settling.Go(func() {
			if up := sub.source(); up != nil && !sub.isWithheld() {
				if err := s.hub.deps.Fanout.Settle(ctx, up); err != nil && s.ctx.Err() == nil && !sub.isWithheld() {
					s.hub.opts.Logger.Warn("access ended before all earlier statuses were delivered", "subject", sub.subject, "error", err)
				}
			}
			if up := sub.source(); up != nil && ctx.Err() == nil { // otherwise delivery is blocked, and access must end regardless
				s.hub.deps.Fanout.ReportDeletion(up)
			}
			s.endRevoked(sub)
		})
	}
	settling.Wait()
}

// endRevoked ends a subscription that lost access, unless the client has already unsubscribed
// or disconnected.
func (s *Session) endRevoked(sub *Subscription) {
	s.mu.Lock()
	active := s.subs[sub.sid] == sub
	s.unregisterLocked(sub)
	s.mu.Unlock()
	if !active {
		return
	}
	s.stopDelivery(sub)
	s.transport.SubscriptionEnded(sub, clienterr.LostAccess(sub.conversation))
}
