package clientconn

import (
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// Clients acknowledge deliveries with PONG. TCP cannot tell whether the client application has
// read the data, but clients process input in order, so a PONG confirms everything written
// before its PING.
//
//	record the positions of all subscriptions ─▶ PING ─▶ … ─▶ PONG confirms them
//
// Statuses delivered between recording the positions and sending the PING are
// confirmed by the next PONG.

// pendingAck is a subscription's position at the time of a PING.
type pendingAck struct {
	sub            *Subscription
	position       streampos.Position
	atHistoryStart bool
}

// idleRefreshInterval is how often an idle client's positions are advanced. Otherwise they
// would fall behind the stream's retention, although the client has missed nothing.
const idleRefreshInterval = 30 * time.Second

// refreshPollInterval is how often each resumable session is examined for that.
const refreshPollInterval = idleRefreshInterval / 3

// refreshIfIdle advances the positions of a client that has acknowledged everything.
func (s *Session) refreshIfIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.resumption
	if r.pending == nil && !s.closing && time.Since(r.refreshedAt) >= idleRefreshInterval-refreshPollInterval/2 {
		s.confirmAllLocked()
	}
}

// suspendAcksLocked takes the session off the acknowledgement schedule until its next delivery.
// mu must be held.
func (s *Session) suspendAcksLocked() {
	s.hub.ackScheduler.Remove(s.id, s)
	s.out.OnceUnacked(func() { s.hub.ackScheduler.Add(s.id, s) })
}

// stopAcks takes the session off both schedules permanently.
func (s *Session) stopAcks() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resumption.ended = true
	s.out.OnceUnacked(nil)
	s.hub.ackScheduler.Remove(s.id, s)
	s.hub.refreshScheduler.Remove(s.id, s)
}

// requestAck sends a PING if something was delivered since the last one and none is
// outstanding. A frozen page responds when it wakes up; until then its checkpoints do not
// advance.
func (s *Session) requestAck() {
	if s.prepareAck(false) {
		s.resumption.ping()
	}
}

// prepareAck reports whether a PING should be sent now. If so, it records the positions that
// the PONG will confirm. A full window needs a PING even if they have not changed, as during the load of a run.
func (s *Session) prepareAck(isWindowFull bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.resumption
	if r.pending != nil || r.ended || s.closing {
		return false
	}
	// Clear the flag before reading the positions, so that later deliveries trigger the next
	// PING.
	if !s.out.TakeUnacked() {
		s.suspendAcksLocked()
		return false
	}
	pending, changed := s.positionsLocked()
	if !changed {
		// The write was a reply, or a status whose position is not recorded yet. Check again
		// next time.
		s.out.SetUnacked()
	}
	if !changed && !isWindowFull {
		return false
	}
	r.pending = append([]pendingAck{}, pending...) // not nil
	s.history.window.Pinged()
	return true
}

// HandleAck processes a PONG. It returns false if no acknowledgement was requested.
func (s *Session) HandleAck() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.resumption
	if r == nil || r.pending == nil {
		return false
	}
	pending := r.pending
	r.pending = nil
	s.history.window.Ponged(0) // a window of fixed size needs no round trip
	if !s.confirmAllLocked() {
		s.confirmLocked(pending)
	}
	return true
}

// confirmAllLocked confirms the current positions if nothing was delivered since the last PING,
// because the client is then fully caught up. It reports whether it did. mu must be held.
func (s *Session) confirmAllLocked() bool {
	all, _ := s.positionsLocked()
	if s.out.HasUnacked() { // check last: the positions may include a new delivery
		return false
	}
	s.confirmLocked(all)
	return true
}

// confirmLocked saves acknowledged positions in the checkpoints. mu must be held.
func (s *Session) confirmLocked(all []pendingAck) {
	s.resumption.refreshedAt = time.Now()
	subjects := make([]string, 0, len(all))
	for _, r := range all {
		if s.subs[r.sub.sid] == r.sub {
			r.sub.position = r.position
			r.sub.hasPosition = true
			r.sub.startUnacked = r.atHistoryStart
			subjects = append(subjects, r.sub.subject)
		}
	}
	s.checkpointLocked(subjects...)
}

// currentAck returns what a PING would confirm now. ok is false if the position is unknown, or
// if the history is about to begin, so that the position may or may not have been rewound.
func (sub *Subscription) currentAck() (current pendingAck, ok bool) {
	current = pendingAck{sub: sub, atHistoryStart: sub.AtHistoryStart()}
	if current.atHistoryStart && !sub.upstream.Live() {
		return current, false
	}
	current.position, ok = sub.session.hub.deps.Fanout.Place(sub.upstream)
	return current, ok && current.atHistoryStart == sub.AtHistoryStart()
}

func (a pendingAck) isConfirmedLocked() bool {
	return a.position.Equal(a.sub.position) && a.atHistoryStart == a.sub.startUnacked
}

// positionsLocked returns the subscriptions' current positions, and whether any differs from
// its confirmed position. mu must be held.
func (s *Session) positionsLocked() (all []pendingAck, changed bool) {
	for _, sub := range s.subs {
		if !sub.resumable() || sub.gap.Load() != nil {
			continue
		}
		current, ok := sub.currentAck()
		if !ok {
			continue
		}
		changed = changed || !sub.hasPosition || !current.isConfirmedLocked()
		all = append(all, current)
	}
	return all, changed
}
