package topic

import (
	"context"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// A receiver's access may have to be confirmed before it gets a message. If its gate is closed, a catchUp takes
// its place until the gate opens. That buffers the first statuses, and reads the rest from the stream, so a
// wait of any length loses none.

// Gate tells whether a receiver's access is confirmed.
type Gate interface {
	// Pass reports whether a message may be delivered now. It must not block.
	Pass() bool
	// Await returns nil when messages may be delivered. It fails only when ctx ends.
	Await(ctx context.Context) error
}

// GatedReceiver is a Receiver that may have a Gate.
type GatedReceiver interface {
	Receiver
	// Gate is read once, when the subscription starts. It returns nil if there is none.
	Gate() Gate
}

// gateStage stands before the filter and the receiver of a live subscription to a resumable topic.
type gateStage struct{ sub *Subscription }

// gateOf returns the receiver's gate, or nil.
func gateOf(r Receiver) Gate {
	if gated, ok := r.(GatedReceiver); ok {
		return gated.Gate()
	}
	return nil
}

// installGate prepares a subscription that is joining its topic.
func (s *Subscription) installGate() {
	if s.gate != nil && !s.topic.IsResumable() {
		s.gateBuffer = newGateBuffer(s)
	}
}

// firstStage returns what the topic delivers to while the subscription is live.
func (s *Subscription) firstStage() Receiver {
	switch {
	case s.gate == nil:
		return s.filterOrReceiver()
	case s.gateBuffer != nil:
		return s.gateBuffer
	}
	return gateStage{s}
}

// mayPass reports whether the subscription has no gate, or an open one.
func (s *Subscription) mayPass() bool { return s.gate == nil || s.gate.Pass() }

// Deliver implements Receiver.
func (g gateStage) Deliver(m *Message, s *Subscription) {
	if !s.gate.Pass() {
		g.pauseAt(m)
		return
	}
	s.filterOrReceiver().Deliver(m, s)
}

// DeliverBatch implements BatchReceiver.
func (g gateStage) DeliverBatch(r *Batch, s *Subscription) {
	if !s.gate.Pass() {
		g.pauseAt(r.Messages...)
		return
	}
	to := s.filterOrReceiver()
	if batches, ok := to.(BatchReceiver); ok {
		batches.DeliverBatch(r, s)
		return
	}
	for _, m := range r.Messages {
		to.Deliver(m, s)
	}
}

// Deleted implements Receiver.
func (g gateStage) Deleted(upTo uint64) { g.sub.filterOrReceiver().Deleted(upTo) }

// Ended implements Receiver.
func (g gateStage) Ended(s *Subscription, reason string) { s.receiver.Ended(s, reason) }

// pauseAt makes a live subscription wait, beginning with the messages that the topic is sending. topic.order
// must be held.
func (g gateStage) pauseAt(ms ...*Message) {
	c := newPausedCatchUp(g.sub, g.sub.topic.tracker.Position())
	for _, m := range ms {
		m.Decline() // the catchUp counts it
	}
	c.takeOver(ms...)
}

// pauseLocked is pauseAt in the following phase. c's goroutine has ended, so a new catchUp replaces c.
func (c *catchUp) pauseLocked(m *Message) {
	next := newPausedCatchUp(c.sub, c.positionLocked())
	next.position.Store(c.position.Load())
	next.truncated = c.truncated
	next.deletedUpTo = c.deletedUpTo
	c.end()
	next.takeOver(m)
}

func newPausedCatchUp(s *Subscription, pos streampos.Position) *catchUp {
	c := newCatchUp(s, pos)
	c.phase = buffering
	return c
}

// takeOver replaces the subscription's receiver with c. topic.order must be held.
func (c *catchUp) takeOver(first ...*Message) {
	for _, m := range first {
		if c.phase == buffering {
			c.bufferLocked(m) // no other goroutine has c yet
		}
	}
	t := c.topic
	t.mu.Lock()
	isMember := c.sub.isMember
	if isMember {
		c.sub.catchUp.Store(c)
		t.snapshot = nil
	}
	t.mu.Unlock()
	if !isMember || !t.shared.Go(c.resume) {
		c.end()
	}
}

// resume waits for the gate, and then delivers the buffer. If that has overflowed, it replays.
func (c *catchUp) resume() {
	defer c.cancel()
	done, err := c.finish()
	switch {
	case err != nil:
		c.stopOnError(err)
	case !done:
		c.run()
	}
}

// awaitGate returns nil when the subscription has no gate, or an open one.
func (c *catchUp) awaitGate() error {
	if c.sub.gate == nil {
		return nil
	}
	return c.sub.gate.Await(c.ctx)
}
