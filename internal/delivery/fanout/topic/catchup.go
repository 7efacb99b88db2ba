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
	topic         *Topic
	sub           *Subscription
	receiver      Receiver
	batchReceiver BatchReceiver // to, nil when it is none
	pacer         Pacer         // to, nil when it is none
	ctx           context.Context
	cancel        context.CancelFunc
	ended         atomic.Bool // nothing is handed over any more

	position atomic.Pointer[streampos.Position] // how far the receiver is

	mu            sync.Mutex // guards what follows; held while something is handed over
	phase         phase
	epoch         string            // what the receiver has is of it
	startAfter    uint64            // everything up to it the receiver has from before
	seen          map[string]uint64 // the same for single subjects, with what was handed over since
	upTo          uint64            // everything up to it the receiver has by now
	bufferedAfter uint64            // holding: what came before is up to it
	buffered      []*Message
	bufferedBytes int
	truncated     uint64 // not 0: the first sequence that could be had, to be told
}

type phase uint8

const (
	reading phase = iota
	buffering
	following
)

// AddAfter makes s a member that begins at the place: first it gets what the stream has
// behind it. When the topic does not remember all of that, catchUp is to be run beside:
// it reads the rest, and ends with the subscription at the latest. added is false when
// the topic is retired.
func (t *Topic) AddAfter(s *Subscription, pos streampos.Position) (added bool, catchUp func(), err error) {
	s.topic = t
	switch {
	case !t.IsStored(): // nothing is stored there
		t.add(s)
		return true, nil, nil
	case !t.IsResumable():
		return false, nil, ErrNotResumable
	}
	s.start, s.hasStart = pos, true
	c := newCatchUp(s, pos)
	s.catchUp.Store(c)
	added, served := c.join()
	switch {
	case served:
		return true, nil, nil
	case !added:
		c.end()
		return false, nil, nil
	}
	return true, c.run, nil
}

func newCatchUp(s *Subscription, pos streampos.Position) *catchUp {
	c := &catchUp{topic: s.topic, sub: s, receiver: s.receiver, epoch: pos.Epoch, startAfter: pos.After, upTo: pos.After, seen: map[string]uint64{}}
	maps.Copy(c.seen, pos.Seen)
	c.batchReceiver, _ = s.receiver.(BatchReceiver)
	c.pacer, _ = s.receiver.(Pacer)
	c.ctx, c.cancel = context.WithCancel(s.topic.shared.Context)
	c.position.Store(&pos)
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
		c.deliverLiveLocked(m)
	case c.phase == buffering:
		c.bufferLocked(m)
	case c.phase == following:
		c.followLocked(m)
	}
}

// Ended implements Receiver for the topic.
func (c *catchUp) Ended(s *Subscription, reason string) {
	c.end()
	c.mu.Lock() // nothing is being handed over any more
	defer c.mu.Unlock()
	c.receiver.Ended(s, reason)
}

// holdLocked keeps m, or lets go of all that is held when it does not fit.
func (c *catchUp) bufferLocked(m *Message) {
	shared := c.topic.shared
	c.bufferedBytes += len(m.Data)
	if len(c.buffered) == shared.MaxHeld || c.bufferedBytes > shared.MaxHeldBytes {
		c.phase, c.buffered, c.bufferedBytes = reading, nil, 0
		return
	}
	c.buffered = append(c.buffered, m.privateCopy())
}

// followLocked hands over m if it is new, and leaves when it is the last one that
// had to be looked at.
func (c *catchUp) followLocked(m *Message) {
	if c.isNewLocked(m.Subject, m.Sequence) {
		c.deliverLiveLocked(m)
		c.publishPositionLocked()
	}
	c.tryGoLiveLocked()
}

func (c *catchUp) isNewLocked(subject string, seq uint64) bool {
	return seq > c.startAfter && seq > c.seen[subject]
}

// handLiveLocked is handLocked for a message that the topic hands to others too, who
// are counted by themselves.
func (c *catchUp) deliverLiveLocked(m *Message) {
	declined := m.declined
	m.declined = 0
	c.deliverLocked(m)
	m.declined = declined
}

// handLocked hands messages over and notes how far the receiver is.
func (c *catchUp) deliverLocked(ms ...*Message) {
	if len(ms) == 0 || c.ended.Load() {
		return
	}
	if c.truncated != 0 && ms[0].Sequence > 0 {
		ms[0] = ms[0].privateCopy()
		ms[0].markTruncated(c.truncated)
		c.truncated = 0
	}
	if f := c.sub.filter.Load(); f != nil {
		f.process(ms...)
	} else if len(ms) > 1 && c.batchReceiver != nil {
		c.batchReceiver.DeliverBatch(&Batch{Messages: ms}, c.sub)
	} else {
		for _, m := range ms {
			c.receiver.Deliver(m, c.sub)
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
func (c *catchUp) publishPositionLocked() {
	if c.truncated != 0 || c.ended.Load() {
		return
	}
	p := c.positionLocked()
	c.position.Store(&p)
}

func (c *catchUp) positionLocked() streampos.Position {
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
func (c *catchUp) tryGoLiveLocked() (live bool) {
	if c.truncated != 0 || c.topic.hasUnsent || !c.topic.tracker.Covers(c.startAfter, c.seen) {
		return false
	}
	c.topic.goLive(c.sub)
	return true
}

// knownFurtherLocked lets those go live who had more than the topic knew of, as it is further
// now; order is held. Else they would wait for the next message, with a place that stays
// behind until retention has passed it.
func (t *Topic) promoteFollowersLocked() {
	members := t.currentMembers()
	if members.live == len(members.recipients) {
		return
	}
	for _, r := range members.recipients {
		if c, ok := r.receiver.(*catchUp); ok {
			c.goLiveIfFollowing()
		}
	}
}

// leaveIfFollowing is leaveLocked for one who has caught up; topic.order is held.
func (c *catchUp) goLiveIfFollowing() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.phase == following {
		c.tryGoLiveLocked()
	}
}
