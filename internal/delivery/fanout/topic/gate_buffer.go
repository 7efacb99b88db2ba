package topic

import (
	"context"
	"slices"
	"sync"
)

// gateBuffer replaces gateStage for presence and queue groups, which cannot be replayed. While the gate is
// closed, it keeps the newest messages that fit into Options.MaxHeld and Options.MaxHeldBytes.
type gateBuffer struct {
	sub  *Subscription
	ctx  context.Context
	stop context.CancelFunc // called when the subscription ends

	mu        sync.Mutex // guards the fields below; held during delivery
	held      []*Message // not empty while release is running
	heldBytes int
}

func newGateBuffer(s *Subscription) *gateBuffer {
	b := &gateBuffer{sub: s}
	b.ctx, b.stop = context.WithCancel(s.topic.shared.Context)
	return b
}

func (b *gateBuffer) isOpenLocked() bool { return len(b.held) == 0 && b.sub.gate.Pass() }

// Offer implements QueueReceiver. A member that would have to wait leaves the message to another one.
func (b *gateBuffer) Offer(m *Message, s *Subscription) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.isOpenLocked() && Recipient{receiver: s.receiver, subscription: s}.Offer(m)
}

// Deliver implements Receiver.
func (b *gateBuffer) Deliver(m *Message, s *Subscription) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isOpenLocked() {
		s.filterOrReceiver().Deliver(m, s)
		return
	}
	shared := s.topic.shared
	if len(b.held) == 0 {
		shared.Go(b.release)
	}
	b.held = append(b.held, m.privateCopy())
	b.heldBytes += len(m.Data)
	for len(b.held) > 1 && (len(b.held) > shared.MaxHeld || b.heldBytes > shared.MaxHeldBytes) {
		b.heldBytes -= len(b.held[0].Data)
		b.held = slices.Delete(b.held, 0, 1)
	}
}

// release delivers the held messages when the gate opens, unless the subscription ends first.
func (b *gateBuffer) release() {
	if b.sub.gate.Await(b.ctx) != nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.held {
		if b.ctx.Err() == nil {
			b.sub.filterOrReceiver().Deliver(m, b.sub)
		}
	}
	b.held = nil
	b.heldBytes = 0
}

// Deleted implements Receiver.
func (b *gateBuffer) Deleted(upTo uint64) { b.sub.filterOrReceiver().Deleted(upTo) }

// Ended implements Receiver.
func (b *gateBuffer) Ended(s *Subscription, reason string) { s.receiver.Ended(s, reason) }
