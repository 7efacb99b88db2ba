package topic

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// catchUp stands in for the receiver of a subscription that begins at a place in
// the past, as a member of the topic, until the receiver is where the topic is.
//
//	reading ──▶ holding ──▶ following ──▶ (live)
//	   ▲           │
//	   └───────────┘ too much is held
//
// A goroutine reads the stream and hands it over. While reading, what comes live
// is let go: it is in the stream. While holding, it is kept, from a moment on that
// the reading has yet to reach. Then it is handed over too, and the catchUp
// follows: what comes live passes, but for what the receiver has already. As soon
// as that cannot come any more the topic delivers to the receiver itself.
//
// Locks: topic.order before mu.
type catchUp struct {
	topic  *Topic
	sub    *Subscription
	to     Receiver
	runs   RunReceiver // to, nil when it is none
	pacer  Pacer       // to, nil when it is none
	ctx    context.Context
	cancel context.CancelFunc
	ended  atomic.Bool // nothing is handed over any more

	place atomic.Pointer[streampos.Position] // how far the receiver is

	mu        sync.Mutex // guards what follows; held while something is handed over
	phase     phase
	epoch     string            // what the receiver has is of it
	asked     uint64            // everything up to it the receiver has from before
	seen      map[string]uint64 // the same for single subjects, with what was handed over since
	upTo      uint64            // everything up to it the receiver has by now
	joined    uint64            // holding: what came before is up to it
	held      []*Message
	heldBytes int
	truncated uint64 // not 0: the first sequence that could be had, to be told
}

type phase uint8

const (
	reading phase = iota
	holding
	following
)

// AddAfter makes s a member that begins at the place: first it gets what the stream has
// behind it. When the topic does not remember all of that, catchUp is to be run beside:
// it reads the rest, and ends with the subscription at the latest. added is false when
// the topic is retired.
func (t *Topic) AddAfter(s *Subscription, place streampos.Position) (added bool, catchUp func(), err error) {
	s.topic = t
	switch {
	case !t.IsStored(): // nothing is stored there
		t.add(s)
		return true, nil, nil
	case !t.IsWhole():
		return false, nil, ErrNoPlace
	}
	s.began, s.placed = place, true
	c := newCatchUp(s, place)
	s.catchUp.Store(c)
	added, served := c.enter()
	switch {
	case served:
		return true, nil, nil
	case !added:
		c.end()
		return false, nil, nil
	}
	return true, c.run, nil
}

func newCatchUp(s *Subscription, place streampos.Position) *catchUp {
	c := &catchUp{topic: s.topic, sub: s, to: s.receiver, epoch: place.Epoch, asked: place.After, upTo: place.After, seen: map[string]uint64{}}
	maps.Copy(c.seen, place.Seen)
	c.runs, _ = s.receiver.(RunReceiver)
	c.pacer, _ = s.receiver.(Pacer)
	c.ctx, c.cancel = context.WithCancel(s.topic.shared.Context)
	c.place.Store(&place)
	return c
}

// end stops the replay; what is being handed over at the moment is the last.
func (c *catchUp) end() {
	c.ended.Store(true)
	c.cancel()
}

// Deliver implements Receiver for the topic, which holds order.
func (c *catchUp) Deliver(m *Message, _ *Subscription) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case m.Sequence == 0:
		c.handLiveLocked(m)
	case c.phase == holding:
		c.holdLocked(m)
	case c.phase == following:
		c.followLocked(m)
	}
}

// Ended implements Receiver for the topic.
func (c *catchUp) Ended(s *Subscription, reason string) {
	c.end()
	c.mu.Lock() // nothing is being handed over any more
	defer c.mu.Unlock()
	c.to.Ended(s, reason)
}

// holdLocked keeps m, or lets go of all that is held when it does not fit.
func (c *catchUp) holdLocked(m *Message) {
	shared := c.topic.shared
	c.heldBytes += len(m.Data)
	if len(c.held) == shared.MaxHeld || c.heldBytes > shared.MaxHeldBytes {
		c.phase, c.held, c.heldBytes = reading, nil, 0
		return
	}
	c.held = append(c.held, m.own())
}

// followLocked hands over m if it is new, and leaves when it is the last one that
// had to be looked at.
func (c *catchUp) followLocked(m *Message) {
	if c.newLocked(m.Subject, m.Sequence) {
		c.handLiveLocked(m)
		c.noteLocked()
	}
	c.leaveLocked()
}

func (c *catchUp) newLocked(subject string, seq uint64) bool {
	return seq > c.asked && seq > c.seen[subject]
}

// handLiveLocked is handLocked for a message that the topic hands to others too, who
// are counted by themselves.
func (c *catchUp) handLiveLocked(m *Message) {
	declined := m.declined
	m.declined = 0
	c.handLocked(m)
	m.declined = declined
}

// handLocked hands messages over and notes how far the receiver is.
func (c *catchUp) handLocked(ms ...*Message) {
	if len(ms) == 0 || c.ended.Load() {
		return
	}
	if c.truncated != 0 && ms[0].Sequence > 0 {
		ms[0] = ms[0].own()
		ms[0].tell(c.truncated)
		c.truncated = 0
	}
	if f := c.sub.filter.Load(); f != nil {
		f.take(ms...)
	} else if len(ms) > 1 && c.runs != nil {
		c.runs.DeliverRun(&Run{Messages: ms}, c.sub)
	} else {
		for _, m := range ms {
			c.to.Deliver(m, c.sub)
		}
	}
	for _, m := range ms {
		if m.Sequence > 0 {
			c.seen[m.Subject] = m.Sequence
		}
		c.topic.shared.CountDelivered(m, 1)
	}
}

// noteLocked makes known how far the receiver is. A gap that it was not told of
// yet is not to be forgotten, so until then it is where it was.
func (c *catchUp) noteLocked() {
	if c.truncated != 0 || c.ended.Load() {
		return
	}
	p := c.placeLocked()
	c.place.Store(&p)
}

func (c *catchUp) placeLocked() streampos.Position {
	p := streampos.Position{Epoch: c.epoch, After: c.upTo}
	for subject, seq := range c.seen {
		if seq > p.After {
			if p.Seen == nil {
				p.Seen = make(map[string]uint64, len(c.seen))
			}
			p.Seen[subject] = seq
		}
	}
	return p
}

// leaveLocked takes the catchUp out of the way if nothing can come live any more
// that the receiver has already, and it was told of every gap. What has passed and is
// unsent is still to come. topic.order is held.
func (c *catchUp) leaveLocked() (left bool) {
	if c.truncated != 0 || c.topic.unsent || !c.topic.at.Covers(c.asked, c.seen) {
		return false
	}
	c.topic.goLive(c.sub)
	return true
}

// knownFurtherLocked lets those go live who had more than the topic knew of, as it is further
// now; order is held. Else they would wait for the next message, with a place that stays
// behind until retention has passed it.
func (t *Topic) knownFurtherLocked() {
	now := t.current()
	if now.live == len(now.recipients) {
		return
	}
	for _, r := range now.recipients {
		if c, ok := r.receiver.(*catchUp); ok {
			c.leaveIfFollowing()
		}
	}
}

// leaveIfFollowing is leaveLocked for one who has caught up; topic.order is held.
func (c *catchUp) leaveIfFollowing() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.phase == following {
		c.leaveLocked()
	}
}
