package clientconn

import (
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// A browser that gives its connection a unique name is resumable: what its
// subscriptions have had is known by receipts (receipt.go) and kept as marks, and
// the next connection of the same user and name goes on from there.

// resumption is what a resumable browser keeps for its next connection.
type resumption struct {
	holder *checkpoint.Holder
	ping   func() // sends a PING behind all that was delivered

	// Guarded by Browser.mu.
	pending     []pendingAck // what the PING that is unanswered asks for; nil when none is
	refreshedAt time.Time    // when the places were last taken
}

// BeginResumption makes the browser resumable, if the name of its login says so. Its user
// is known. ping sends a PING, whose PONG is told by Receipted.
func (s *Session) BeginResumption(ping func()) {
	checkpoints := s.hub.deps.Checkpoints
	if checkpoints == nil || !checkpoint.Resumable(s.login.Name) {
		return
	}
	h := checkpoints.Open(checkpoint.Key{User: s.Grant().User, Name: s.login.Name})
	if h == nil {
		return // no room
	}
	s.changes.AddRestorable(time.Now(), h.Subjects()) // another node may have had them
	s.mu.Lock()
	s.resumption = &resumption{holder: h, ping: ping, refreshedAt: time.Now()}
	s.mu.Unlock()
	s.hub.ackScheduler.Add(s.id, s)
}

// Likely implements access.Browser: where a browser of that name will go on, the verdict
// at its login is to cover.
func (b *Session) LikelyConversations(u status.UserID) (all []status.ConversationID) {
	name := b.Login().Name
	if b.hub.deps.Checkpoints == nil || !checkpoint.Resumable(name) {
		return nil
	}
	for _, subject := range b.hub.deps.Checkpoints.Subjects(checkpoint.Key{User: u, Name: name}) {
		if c, ok := status.ConversationOf(subject); ok {
			all = append(all, c)
		}
	}
	return all
}

// EndResumption leaves the marks to the next connection.
func (s *Session) EndResumption() {
	if s.resumption != nil {
		s.hub.ackScheduler.Remove(s.id, s)
		s.resumption.holder.Close()
	}
}

// Heard notes that the browser has sent something.
func (s *Session) RecordActivity() {
	if s.resumption != nil {
		s.resumption.holder.Heard()
	}
}

// listen subscribes upstream for one that was admitted: from where an earlier connection
// was, if that is known (resumed), else from now. What comes is for to.
func (s *Session) subscribeUpstream(sub *Subscription, to fanout.Receiver) (resumed bool, err error) {
	f := s.hub.deps.Fanout
	s.chooseFilter(sub, fanout.Filter{})
	if s.resumption == nil || !sub.resumable() {
		up, err := f.Subscribe(s.ctx, sub.subject, sub.queue, sub.sid, to)
		sub.upstream = up
		return false, err
	}
	from, known := s.resumption.holder.Take(sub.subject)
	if !known {
		up, err := f.Subscribe(s.ctx, sub.subject, "", sub.sid, to)
		if err != nil {
			return false, err
		}
		sub.upstream = up
		// The browser knows of nothing before it subscribed, so no receipt is
		// needed for where it began.
		if p, ok := f.Began(up); ok {
			s.setPosition(sub, p)
		}
		return false, nil
	}
	s.chooseFilter(sub, s.resumption.holder.Filter(sub.subject))
	s.setPosition(sub, from)
	up, err := f.SubscribeAfter(s.ctx, sub.subject, sub.sid, to, from)
	if err != nil {
		s.resumption.holder.Leave(sub.subject, from)
		return false, err
	}
	sub.upstream = up
	s.hub.resumed.Add(1)
	return true, nil
}

// resumable is true for a subscription that a later connection may go on with.
func (sub *Subscription) resumable() bool {
	return sub.queue == "" && status.CarriesStatuses(sub.subject)
}

func (s *Session) setPosition(sub *Subscription, p streampos.Position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sub.position, sub.hasPosition = p, true
}

// markLocked enters how far the subscriptions of the subjects are; mu is held. Of
// several of one subject the lowest counts, and without any it is forgotten.
func (s *Session) checkpointLocked(subjects ...string) {
	if s.resumption == nil {
		return
	}
	checkpoints := make(map[string]checkpoint.Mark, len(subjects))
	for _, subject := range subjects {
		checkpoints[subject] = checkpoint.Mark{}
	}
	for _, sub := range s.subs {
		m, wanted := checkpoints[sub.subject]
		if !wanted || !sub.hasPosition || sub.lastGrant.Load() != nil {
			continue
		}
		if own := (checkpoint.Mark{Place: sub.position, Filter: sub.Filter()}); m.Subscriptions == 0 {
			m = own
		} else {
			m.Lower(own)
		}
		m.Subscriptions++
		checkpoints[sub.subject] = m
	}
	s.resumption.holder.Set(checkpoints)
}

// leaveMarkLocked keeps the place of a subscription that has ended though its
// browser did not end it, for when that subscribes again; mu is held.
func (s *Session) retainCheckpointLocked(sub *Subscription) {
	if sub.hasPosition {
		s.resumption.holder.Leave(sub.subject, sub.position)
	}
}
