package topic

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// catchUp replaces the receiver of a resumed subscription as a member of the topic, until the
// receiver has caught up with the topic.
//
//	reading ──▶ buffering ──▶ following ──▶ (live)
//	   ▲            │
//	   └────────────┘ buffer overflow, or a long wait for the gate
//
// A goroutine reads the stream and delivers the missed statuses. In the reading phase, live
// statuses are discarded, because the replay will reach them in the stream. In the buffering
// phase they are kept, and the replay continues up to the point where buffering began. The
// buffer is then delivered and the following phase starts, in which live statuses are passed on
// unless the receiver already has them. Once no such duplicate can arrive any more, the topic
// delivers to the receiver directly.
//
// Lock order: topic.order, then mu.
type catchUp struct {
	topic         *Topic
	sub           *Subscription
	receiver      Receiver
	batchReceiver BatchReceiver // receiver, if it implements BatchReceiver
	pacer         Pacer         // receiver, if it implements Pacer
	ctx           context.Context
	cancel        context.CancelFunc
	ended         atomic.Bool // stops further deliveries
	rewind        recovery.Rewind
	start         streampos.Position // constant once the rewind is done
	pausedAt      time.Time          // when a gate stopped the subscription; zero if c began it

	position atomic.Pointer[streampos.Position] // the receiver's published position

	mu            sync.Mutex // guards the fields below; held during delivery
	phase         phase
	epoch         string            // epoch of the receiver's position
	startAfter    uint64            // the receiver started with everything up to this sequence
	seen          map[string]uint64 // last sequence that the receiver has, per subject
	upTo          uint64            // the receiver now has everything up to this sequence
	bufferedAfter uint64            // the topic's newest sequence when buffering began
	buffered      []*Message
	bufferedBytes int
	truncated     uint64 // if not 0, the first retained sequence, still to be reported
	firstOwed     uint64 // if not 0, the receiver needs no status before it, so losing those is no gap
	deletedUpTo   uint64 // the receiver was told that the statuses up to here are deleted
}

type phase uint8

const (
	reading phase = iota
	buffering
	following
)

// Start says what a new member receives besides the stored statuses after its position.
type Start struct {
	Rewind recovery.Rewind // selects earlier statuses
	// Resumes is true if the receiver may have statuses from before the position. It is then told if they
	// were deleted.
	Resumes bool
}

// AddAfter adds s as a member that first receives the stored statuses after pos, preceded by what
// start selects. If the replay cache cannot serve all of them immediately, the caller must run catchUp
// in a goroutine; it delivers the rest, and exits at the latest when the subscription ends. added
// is false if the topic is retired.
func (t *Topic) AddAfter(s *Subscription, pos streampos.Position, start Start) (added bool, catchUp func(), err error) {
	s.topic = t
	switch {
	case !t.IsStored(): // nothing to replay
		t.add(s)
		return true, nil, nil
	case !t.IsResumable():
		return false, nil, ErrNotResumable
	}
	pos = t.starts.Load().Renew(pos)
	s.start = pos
	s.hasStart = true
	c := newCatchUp(s, pos)
	if pos.Highest() > 0 { // otherwise nothing precedes it
		c.rewind = start.Rewind
	}
	if s.text != nil {
		s.text.hasHistory = start.Rewind.Statuses > 0
	}
	s.catchUp.Store(c)
	added, served := c.join(start.Resumes)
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
	c := &catchUp{topic: s.topic, sub: s, receiver: s.receiver, start: pos, epoch: pos.Epoch, startAfter: pos.After, upTo: pos.After, seen: map[string]uint64{}}
	maps.Copy(c.seen, pos.Seen)
	c.batchReceiver, _ = s.receiver.(BatchReceiver)
	c.pacer, _ = s.receiver.(Pacer)
	c.ctx, c.cancel = context.WithCancel(s.topic.shared.Context)
	c.position.Store(&pos)
	return c
}

// end stops the replay. A delivery in progress is the last one.
func (c *catchUp) end() {
	c.ended.Store(true)
	c.cancel()
}

// Deliver implements Receiver. The topic calls it with topic.order held.
func (c *catchUp) Deliver(m *Message, _ *Subscription) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch next := c.sub.catchUp.Load(); {
	case next != nil && next != c: // c was replaced during the batch; see pauseLocked
		next.Deliver(m, c.sub)
	case m.Sequence == 0:
		c.deliverLiveLocked(m)
	case c.phase == buffering:
		c.bufferLocked(m)
	case c.phase == following && !c.sub.mayPass():
		c.pauseLocked(m)
	case c.phase == following:
		c.followLocked(m)
	}
}

// Ended implements Receiver.
func (c *catchUp) Ended(s *Subscription, reason string) {
	c.end()
	c.mu.Lock() // wait for a delivery in progress
	defer c.mu.Unlock()
	c.receiver.Ended(s, reason)
}

// bufferLocked buffers m. If the buffer is full, it is discarded and the reading phase starts
// again.
func (c *catchUp) bufferLocked(m *Message) {
	shared := c.topic.shared
	c.bufferedBytes += len(m.Data)
	if len(c.buffered) == shared.MaxHeld || c.bufferedBytes > shared.MaxHeldBytes {
		c.discardBufferLocked()
		return
	}
	c.buffered = append(c.buffered, m.privateCopy())
}

func (c *catchUp) discardBufferLocked() {
	c.phase = reading
	c.buffered = nil
	c.bufferedBytes = 0
}

// followLocked delivers m unless the receiver already has it, and goes live if possible.
func (c *catchUp) followLocked(m *Message) {
	if c.isNewLocked(m.Subject, m.Sequence) {
		c.deliverLiveLocked(m)
		c.publishPositionLocked()
	}
	c.tryGoLiveLocked()
}

func (c *catchUp) isNewLocked(subject string, seq uint64) bool {
	return seq > c.startAfter && seq > c.deletedUpTo && seq > c.seen[subject]
}

// deliverLiveLocked is like deliverLocked, for a message shared with other receivers. It
// preserves the message's decline count, because their deliveries are counted separately.
func (c *catchUp) deliverLiveLocked(m *Message) {
	declined := m.declined
	m.declined = 0
	c.deliverLocked(m)
	m.declined = declined
}

// deliverLocked delivers the messages and records their sequences.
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
		if len(ms) == 1 || !f.passWhole(&Batch{Messages: ms}) {
			f.process(ms...)
		}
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

// publishPositionLocked updates the receiver's published position. The position does not
// advance while a gap is unreported, so that the gap is detected again after a reconnect.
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

// tryGoLiveLocked switches the subscription to direct delivery, if every gap has been reported
// and no status that the receiver already has can still arrive. That includes statuses that the
// topic has accepted but not sent yet. topic.order must be held.
func (c *catchUp) tryGoLiveLocked() (live bool) {
	if c.truncated != 0 || c.topic.hasUnsent || !c.topic.tracker.Covers(c.startAfter, c.seen) {
		return false
	}
	c.topic.goLive(c.sub)
	return true
}

// promoteFollowersLocked lets subscribers that were ahead of the topic go live after the topic
// has advanced. Otherwise they would wait for the next message, and retention could pass their
// stale position in the meantime. order must be held.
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

// goLiveIfFollowing calls tryGoLiveLocked in the following phase. topic.order must be held.
func (c *catchUp) goLiveIfFollowing() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.phase == following {
		c.tryGoLiveLocked()
	}
}
