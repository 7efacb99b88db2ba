package topic

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// gateBuffer replaces gateStage for presence and queue groups, which cannot be replayed. While the gate is
// closed, it keeps the newest messages that fit into Options.MaxHeld and Options.MaxHeldBytes.
type gateBuffer struct {
	sub  *Subscription
	ctx  context.Context
	stop context.CancelFunc // called when the subscription ends

	mu        sync.Mutex // guards the fields below; held during delivery
	isWaiting bool       // release is running
	held      []*Message
	heldBytes int
}

func newGateBuffer(s *Subscription) *gateBuffer {
	b := &gateBuffer{sub: s}
	b.ctx, b.stop = context.WithCancel(s.topic.shared.Context)
	return b
}

func (b *gateBuffer) isOpenLocked() bool { return !b.isWaiting && b.sub.gate.Pass() }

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
	if !b.isWaiting {
		b.isWaiting = true
		since := time.Now()
		shared.Go(func() { b.release(since) })
	}
	b.held = append(b.held, m.privateCopy())
	b.heldBytes += len(m.Data)
	for len(b.held) > 1 && (len(b.held) > shared.MaxHeld || b.heldBytes > shared.MaxHeldBytes) {
		b.heldBytes -= len(b.held[0].Data)
		b.held = slices.Delete(b.held, 0, 1)
	}
}

// release delivers the held messages when the gate opens, unless the subscription ends first.
func (b *gateBuffer) release(since time.Time) {
	t := b.sub.topic
	for attempt := 1; b.ctx.Err() == nil && b.sub.gate.Await(b.ctx) == nil; attempt++ {
		if t.trustsCopies(since) || b.dropDeleted() == nil && b.sub.gate.Pass() {
			b.deliverHeld()
			return
		}
		t.shared.Backoff(b.ctx.Done(), attempt)
	}
}

// dropDeleted removes the held statuses that the stream no longer has.
func (b *gateBuffer) dropDeleted() error {
	missing := map[uint64]*Message{}
	b.mu.Lock()
	for _, m := range b.held {
		if m.Sequence > 0 {
			missing[m.Sequence] = m
		}
	}
	b.mu.Unlock()
	if len(missing) == 0 {
		return nil
	}
	if err := b.removeStored(missing); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held = slices.DeleteFunc(b.held, func(m *Message) bool {
		isDeleted := missing[m.Sequence] == m
		if isDeleted {
			b.heldBytes -= len(m.Data)
		}
		return isDeleted
	})
	return nil
}

// removeStored removes from statuses, which are keyed by sequence, those that the stream has.
func (b *gateBuffer) removeStored(statuses map[uint64]*Message) error {
	t := b.sub.topic
	ctx, cancel := context.WithTimeout(b.ctx, t.shared.ReplayTimeout)
	defer cancel()
	state, err := t.shared.Reader.State(ctx)
	if err != nil {
		return err
	}
	sequences := slices.Sorted(maps.Keys(statuses))
	after := sequences[0] - 1
	last := min(sequences[len(sequences)-1], state.Last)
	replay := t.shared.Reader.RecoverGap(t.subject, streampos.Position{Epoch: state.Epoch, After: after})
	for after < last {
		page, err := replay.Next(ctx)
		if err != nil {
			return err
		}
		for _, st := range page.Statuses {
			if m := statuses[st.Sequence]; m != nil && bytes.Equal(m.Data, st.Data) { // a new stream reuses sequences
				delete(statuses, st.Sequence)
			}
		}
		after = page.UpTo
		if page.Done && after < last {
			return recovery.ErrReplicaBehind
		}
	}
	return nil
}

func (b *gateBuffer) deliverHeld() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.held {
		if b.ctx.Err() == nil {
			b.sub.filterOrReceiver().Deliver(m, b.sub)
		}
	}
	b.isWaiting = false
	b.held = nil
	b.heldBytes = 0
}

// Deleted implements Receiver.
func (b *gateBuffer) Deleted(upTo uint64) { b.sub.filterOrReceiver().Deleted(upTo) }

// Ended implements Receiver.
func (b *gateBuffer) Ended(s *Subscription, reason string) { s.receiver.Ended(s, reason) }
