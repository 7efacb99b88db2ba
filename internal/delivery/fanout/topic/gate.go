package topic

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// A receiver's access may have to be confirmed before it gets a message. If its gate is closed, a catchUp takes
// its place until the gate opens. That buffers the first statuses, and reads the rest from the stream, so a
// wait of any length loses none.
//
// Statuses can be deleted or undone while they wait. So copies in memory are delivered only after a short
// wait with no sign of a deletion. Otherwise the statuses are read again.

// maxTrustedWait is shorter than the second for which Upstream.MayCache remembers a deletion.
const maxTrustedWait = 500 * time.Millisecond

// errOutdated means that the statuses that were in memory before a wait must be read again.
var errOutdated = errors.New("statuses may have been deleted during the wait")

// trustsCopies reports whether statuses that have waited for a gate since the given time may be delivered.
func (t *Topic) trustsCopies(since time.Time) bool {
	return time.Since(since) < maxTrustedWait && t.upstream.MayCache()
}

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
	if s.text != nil {
		s.text.ctx, s.text.stop = context.WithCancel(s.topic.shared.Context)
	}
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
	c.pausedAt = time.Now()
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

// resume waits for the gate, and then delivers the buffer. If that has overflowed or is outdated, it replays.
func (c *catchUp) resume() {
	defer c.cancel()
	if c.sub.gate.Await(c.ctx) != nil {
		return
	}
	if !c.topic.trustsCopies(c.pausedAt) {
		c.discardOutdatedBuffer()
	}
	if done, err := c.finish(); !done && !c.stopOnError(err) {
		c.run()
	}
}

// discardOutdatedBuffer keeps only the evidence against a gap. To a replay, the deletion of the stream's oldest
// statuses looks like their expiry.
func (c *catchUp) discardOutdatedBuffer() {
	stream, known := c.topic.shared.State()
	c.mu.Lock()
	defer c.mu.Unlock()
	mayOverflowSubject := stream.PerSubject > 0 && len(c.buffered) > int(stream.PerSubject) // a page names only its earliest gap
	if known && !mayOverflowSubject {
		c.firstOwed = firstUndeleted(c.buffered)
	}
	c.discardBufferLocked()
}

// firstUndeleted returns the lowest sequence in ms, without the statuses of runs that a later one reports as
// deleted. It returns 0 if ms is empty.
func firstUndeleted(ms []*Message) (first uint64) {
	deleted := map[string]bool{}
	for _, m := range slices.Backward(ms) {
		run := status.RunFieldsOf(m.Data).Run
		if !deleted[run] && (first == 0 || m.Sequence < first) {
			first = m.Sequence
		}
		if m.Header.Get(status.HeaderRun) == status.RunHeaderEvent && state.ReportsDeletion(m.Data) {
			deleted[run] = true
		}
	}
	return first
}

// wasLive reports whether c stands in for a live subscription. Its client has asked for no replay and may
// be unable to resume, so failed reads are repeated for as long as it stays.
func (c *catchUp) wasLive() bool { return !c.pausedAt.IsZero() }

// awaitGate returns nil when the subscription has no gate, or an open one. With errOutdated, the gate is
// open too, but the buffer is discarded, and the caller must discard what it has read.
func (c *catchUp) awaitGate() error {
	if c.sub.mayPass() {
		return nil
	}
	since := time.Now()
	if err := c.sub.gate.Await(c.ctx); err != nil {
		return err
	}
	if c.topic.trustsCopies(since) {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.discardBufferLocked()
	return errOutdated
}
