package clientconn

import (
	"context"
	"sync"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// TakeGrant implements access.Browser: it takes the credential's grant of now: it is in force at once for all that
// the browser does from here on. Subscriptions that it does not cover any more end
// once they have what was stored until now. It is false when there is no grant.
func (b *Session) ApplyGrant() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.credential == nil {
		return false
	}
	// Read with mu held: so a newer grant is never replaced by an older one.
	g := b.credential.Grant()
	if g == nil {
		return false
	}
	before := b.grant
	b.grant = g
	b.setRulesLocked(g)
	var lost []*Subscription
	for _, sub := range b.subs {
		if sub.lastGrant.Load() == nil && !g.CanSubscribe(sub.subject, sub.queue) {
			sub.lastGrant.Store(before)
			lost = append(lost, sub)
			b.checkpointLocked(sub.subject)
		}
	}
	if before != g {
		b.recheckFeedsLocked()
	}
	if g.Filters() {
		b.filter.Store(g)
	} else {
		b.filter.Store(nil)
	}
	if len(lost) > 0 {
		// Still counted itself: leave, which comes before the end of the browser's
		// goroutine, takes the credential away.
		b.hub.running.Go(func() { b.endAfterSettle(lost) }) // ends after Options.SettleTimeout, or with the browser
	}
	return true
}

// lose ends subscriptions whose access was lost, once they have been given what the
// stream had acknowledged before, bounded by Options.SettleTimeout: nats-server 2.15.2
// queues a status for the fan-out before it queues the acknowledgement, on one queue,
// which one goroutine empties (server/stream.go:7486, 7517 and 8618).
func (s *Session) endAfterSettle(lost []*Subscription) {
	ctx, cancel := context.WithTimeout(s.ctx, s.hub.opts.SettleTimeout)
	defer cancel()
	var settling sync.WaitGroup
	s.recordRevoked(lost)
	for _, sub := range lost {
		settling.Go(func() {
			if up := sub.source(); up != nil {
				if err := s.hub.deps.Fanout.Settle(ctx, up); err != nil && s.ctx.Err() == nil {
					s.hub.opts.Logger.Warn("access ended before all earlier statuses were delivered", "subject", sub.subject, "error", err)
				}
			}
			s.endRevoked(sub)
		})
	}
	settling.Wait()
}

// endLost ends a subscription that may have ended meanwhile: the browser has left,
// or unsubscribed.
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
