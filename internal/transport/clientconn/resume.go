package clientconn

import (
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// A client that gives its connection a unique name is resumable. Its acknowledged positions
// (ack.go) are stored as checkpoints, and the next connection with the same user and name
// continues from them. Any other client can keep its own position; see SubscribeAfter.

// resumption is the state that a resumable session keeps for its next connection.
type resumption struct {
	holder *checkpoint.Holder
	ping   func() // queues a PING after everything delivered so far

	subReceivedAt time.Time // of the SUB that is being handled; used by the session's goroutine

	// Guarded by Session.mu.
	pending     []pendingAck // positions awaiting a PONG; nil if no PING is outstanding
	refreshedAt time.Time    // when the positions were last confirmed
	ended       bool         // EndResumption was called
	unsharedAt  time.Time    // of the last subscription, until the other nodes can know it
	heldReplies int          // calls of Confirm that wait for that
}

// BeginResumption makes a logged-in session resumable if its connection name qualifies. ping
// must send a PING, and the transport must call HandleAck for the PONG. probe must make the client
// send any other input.
func (s *Session) BeginResumption(ping, probe func()) {
	checkpoints := s.hub.deps.Checkpoints
	if checkpoints == nil || !checkpoint.Resumable(s.login.Name) {
		return
	}
	if !s.HasHistory() { // its mark and its notices tell the client of gaps
		s.EnableHistory(0, true)
	}
	s.SetReconnects()
	h := checkpoints.Open(checkpoint.Key{User: s.Grant().User, Name: s.login.Name})
	if h == nil {
		return // the checkpoint store is full
	}
	h.SetProbe(probe)
	if s.history.statuses > 0 {
		h.ExpectHistory(s.roundTrip)
	}
	s.changes.AddRestorable(time.Now(), h.Subjects()) // they may come from another node
	s.mu.Lock()
	s.resumption = &resumption{holder: h, ping: ping, refreshedAt: time.Now()}
	s.mu.Unlock()
	s.hub.ackScheduler.Add(s.id, s)
	s.hub.refreshScheduler.Add(s.id, s)
}

// LikelyConversations returns the conversations that a client with this connection name will resume, so that
// the login's grant can cover them.
func (s *Session) LikelyConversations(u status.UserID) (all []status.ConversationID) {
	name := s.Login().Name
	if s.hub.deps.Checkpoints == nil || !checkpoint.Resumable(name) {
		return nil
	}
	for _, subject := range s.hub.deps.Checkpoints.Subjects(checkpoint.Key{User: u, Name: name}) {
		if c, ok := status.ConversationOf(subject); ok {
			all = append(all, c)
		}
	}
	return all
}

// EndResumption releases the checkpoints for the next connection.
func (s *Session) EndResumption() {
	if s.resumption != nil {
		s.stopAcks()
		s.resumption.holder.Close()
	}
}

// RecordActivity records that the client has sent something.
func (s *Session) RecordActivity() {
	if s.resumption != nil {
		s.resumption.holder.Heard()
	}
}

// SubscribeAfter is like Subscribe, but first delivers the statuses after the client's position,
// if the replay cache has all of them. If resumed is false, the client must read the history,
// which paces long backlogs and reports gaps and resets.
func (s *Session) SubscribeAfter(sub *Subscription, to fanout.Receiver, from streampos.Position) (r clienterr.Refusal, ok, resumed bool) {
	r, ok = s.subscribe(sub, func() (_ bool, err error) {
		// The client chooses the position, so it must be allowed to read the history.
		if s.resumption != nil || !sub.resumable() || !s.mayReadHistory(sub) {
			return s.subscribeUpstream(sub, to)
		}
		s.chooseFilter(sub, fanout.Filter{})
		if sub.upstream, resumed, err = s.hub.deps.Fanout.SubscribeFromCache(s.ctx, sub.upstreamSubject(), sub.sid, to, from); resumed {
			s.hub.resumed.Add(1)
		}
		return false, err
	})
	return r, ok, resumed
}

// Starts returns the stream's list of starts, or nil if it is unknown.
func (s *Session) Starts() *streampos.Starts { return s.hub.deps.Fanout.Starts() }

// subscribeUpstream connects an admitted subscription to the fan-out, which delivers to to. It
// resumes from an earlier connection's position if one is known. Otherwise it starts with the
// history, if the client has asked for that, or with new statuses.
func (s *Session) subscribeUpstream(sub *Subscription, to fanout.Receiver) (replays bool, err error) {
	if s.resumption != nil && sub.resumable() {
		if !s.isWithMajority() {
			return false, errPartitioned
		}
		if from, known := s.takeCheckpoint(sub); known {
			return true, s.resume(sub, to, from)
		}
	}
	s.chooseFilter(sub, fanout.Filter{})
	withHistory := s.HasHistory() && sub.resumable()
	f := s.hub.deps.Fanout
	if withHistory {
		sub.atHistoryStart.Store(true)
	}
	replays = withHistory && s.history.statuses > 0
	if replays {
		sub.upstream, err = f.SubscribeRewound(s.ctx, sub.upstreamSubject(), sub.sid, to, nil, s.historyOf(sub))
	} else {
		sub.upstream, err = f.Subscribe(s.ctx, sub.upstreamSubject(), sub.queue, sub.sid, to)
	}
	if err != nil {
		return false, err
	}
	if start, ok := f.Began(sub.upstream); ok {
		s.setStart(sub, start, withHistory)
	}
	return replays, nil
}

// takeCheckpoint returns the checkpoint from which the subscription resumes. That includes the
// history if the subscription may be a new one.
func (s *Session) takeCheckpoint(sub *Subscription) (_ checkpoint.Checkpoint, known bool) {
	r := s.resumption
	if !s.mayReadHistory(sub) {
		return r.holder.Take(sub.subject)
	}
	request := checkpoint.Request{Subject: sub.subject, ID: sub.numericID(), ReceivedAt: r.subReceivedAt}
	for _, other := range s.Subs() {
		if other.subject != sub.subject {
			request.OtherIDs = append(request.OtherIDs, other.numericID())
		}
	}
	return r.holder.TakeFor(request)
}

// numericID returns 0 if the client's id for the subscription is not a number.
func (sub *Subscription) numericID() uint32 {
	id, err := strconv.ParseUint(sub.sid, 10, 32)
	if err != nil {
		return 0
	}
	return uint32(id)
}

// resume continues a subscription from the checkpoint of an earlier connection.
func (s *Session) resume(sub *Subscription, to fanout.Receiver, from checkpoint.Checkpoint) (err error) {
	s.chooseFilter(sub, from.Filter)
	sub.atHistoryStart.Store(from.AtHistoryStart)
	s.setStart(sub, from.Place, sub.AtHistoryStart())
	sub.upstream, err = s.hub.deps.Fanout.SubscribeRewound(s.ctx, sub.upstreamSubject(), sub.sid, to, &from.Place, s.historyOf(sub))
	if err != nil {
		s.resumption.holder.Leave(sub.subject, from)
		return err
	}
	s.hub.resumed.Add(1)
	return nil
}

// resumable reports whether a later connection can resume the subscription.
func (sub *Subscription) resumable() bool {
	return sub.queue == "" && status.CarriesStatuses(sub.subject)
}

// setStart records the first position of a subscription that can be resumed. It needs no
// acknowledgement, because the client expects nothing from before it, apart from the history.
func (s *Session) setStart(sub *Subscription, p streampos.Position, atHistoryStart bool) {
	if s.resumption == nil || !sub.resumable() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	sub.position = p
	sub.hasPosition = true
	sub.startUnacked = atHistoryStart
}

// confirmedLocked returns the checkpoint of what the client has acknowledged.
func (sub *Subscription) confirmedLocked() checkpoint.Checkpoint {
	return checkpoint.Checkpoint{Place: sub.position, Filter: sub.Filter(), AtHistoryStart: sub.startUnacked, HighestID: sub.numericID()}
}

// checkpointLocked updates the checkpoints of the given subjects. A subject with several
// subscriptions gets the lowest position, and one with none is deleted. mu must be held.
func (s *Session) checkpointLocked(subjects ...string) {
	if s.resumption == nil {
		return
	}
	checkpoints := make(map[string]checkpoint.Checkpoint, len(subjects))
	for _, subject := range subjects {
		checkpoints[subject] = checkpoint.Checkpoint{}
	}
	for _, sub := range s.subs {
		m, wanted := checkpoints[sub.subject]
		if !wanted || !sub.hasPosition || sub.lastGrant.Load() != nil {
			continue
		}
		own := sub.confirmedLocked()
		if m.Subscriptions == 0 {
			m = own
		} else {
			m.Lower(own)
		}
		m.Subscriptions++
		checkpoints[sub.subject] = m
	}
	s.resumption.holder.Set(checkpoints)
}

// retainCheckpointLocked keeps the position of a subscription that the server ended, so that
// the client can resume it. mu must be held.
func (s *Session) retainCheckpointLocked(sub *Subscription) {
	if sub.hasPosition {
		s.resumption.holder.Leave(sub.subject, sub.confirmedLocked())
	}
}
