package clientconn

import (
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// A receipt is a PONG of the browser. TCP says that bytes have left this machine,
// not that the browser's program has them; the PONG to a PING that was written
// behind them does. Clients answer a PING in the order of what they read.
//
//	places of all subscriptions are taken ─▶ PING ─▶ … ─▶ PONG: they have arrived
//
// What is delivered between the taking and the PING is confirmed by the next one.

// receipt is how far a subscription was when the browser was asked.
type pendingAck struct {
	sub      *Subscription
	position streampos.Position
}

// refreshEvery is how often the places of an idle browser are taken over: the
// stream goes on without it, and drops what it need not have.
const idleRefreshInterval = 30 * time.Second

// askReceipt sends a PING if something was delivered since the last one, and none
// is unanswered. A browser whose page is frozen answers when it wakes up; until
// then its marks stay where they are.
func (s *Session) requestAck() {
	if s.prepareAck() {
		s.resumption.ping()
	}
}

// wantsReceipt is true when a PING is to be sent now; its answer counts from then on.
func (s *Session) prepareAck() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.resumption
	if r.pending != nil || s.closing {
		return false
	}
	// Taken before the places: what is delivered after it is asked for next time.
	if !s.out.TakeUnacked() {
		if time.Since(r.refreshedAt) >= idleRefreshInterval {
			s.confirmAllLocked()
		}
		return false
	}
	pending, changed := s.positionsLocked()
	if !changed {
		// An answer to a request, or a status that does not count as handed over
		// yet: look again.
		s.out.SetUnacked()
		return false
	}
	r.pending = pending
	return true
}

// Receipted takes a PONG. It is false when no receipt was asked for.
func (s *Session) HandleAck() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.resumption
	if r == nil || r.pending == nil {
		return false
	}
	pending := r.pending
	r.pending = nil
	if !s.confirmAllLocked() {
		s.confirmLocked(pending)
	}
	return true
}

// confirmAllLocked confirms all that was handed over, if nothing was delivered since
// the last PING: then that was answered, and the browser is where it can be. mu is
// held.
func (s *Session) confirmAllLocked() bool {
	all, _ := s.positionsLocked()
	if s.out.HasUnacked() { // asked behind the places, which may have it already
		return false
	}
	s.confirmLocked(all)
	return true
}

// confirmLocked notes what has arrived; mu is held.
func (s *Session) confirmLocked(all []pendingAck) {
	s.resumption.refreshedAt = time.Now()
	subjects := make([]string, 0, len(all))
	for _, r := range all {
		if s.subs[r.sub.sid] == r.sub {
			r.sub.position, r.sub.hasPosition = r.position, true
			subjects = append(subjects, r.sub.subject)
		}
	}
	s.checkpointLocked(subjects...)
}

// placesLocked returns how far the subscriptions are now, and whether that is news;
// mu is held.
func (s *Session) positionsLocked() (all []pendingAck, changed bool) {
	for _, sub := range s.subs {
		if !sub.resumable() || sub.gap.Load() != nil {
			continue
		}
		p, ok := s.hub.deps.Fanout.Place(sub.upstream)
		if !ok {
			continue
		}
		changed = changed || !sub.hasPosition || !p.Equal(sub.position)
		all = append(all, pendingAck{sub, p})
	}
	return all, changed
}
