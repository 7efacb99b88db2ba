package externalstream

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
)

// consumer returns a durable consumer's messages in the order of the stream. JetStream itself delivers
// new messages before it repeats unacknowledged ones. It is not safe for concurrent use.
type consumer struct {
	*puller
	info *jetstream.ConsumerInfo // at the start

	queue      []*message // in order, and not applied
	held       []*message // in order, and passed but not acknowledged; without their payloads
	hasNewest  bool       // nothing waited behind the last delivery
	lastQueued uint64     // stream sequence
}

// consume pulls messages in tasks until ctx ends. It passes an error to fail, which must end ctx.
func consume(ctx context.Context, tasks *sync.WaitGroup, from remote, info *jetstream.ConsumerInfo, fail func(error)) *consumer {
	c := &consumer{puller: newPuller(from, info, newInProgress(from.nc)), info: info}
	tasks.Go(func() { fail(c.run(ctx)) })
	tasks.Go(func() { c.inProgress.renew(ctx, max(info.Config.AckWait/4, 100*time.Millisecond)) })
	return c
}

// acknowledgedUpTo returns the stream sequence that earlier readers had reached.
func acknowledgedUpTo(info *jetstream.ConsumerInfo) uint64 {
	if info.NumAckPending == 0 {
		return info.Delivered.Stream
	}
	return info.AckFloor.Stream
}

// awaitRedeliveries fills the queue, once all that earlier readers left unacknowledged has arrived.
func (c *consumer) awaitRedeliveries(ctx context.Context) error {
	arrived := map[uint64]*message{}
	progressAt := time.Now()
	for missing := c.info.NumAckPending; missing > 0; {
		select {
		case m := <-c.arrivals:
			c.noteArrival(m)
			if m.position.seq <= c.info.Delivered.Stream && arrived[m.position.seq] == nil {
				missing--
				progressAt = time.Now()
			}
			arrived[m.position.seq] = m
		case <-c.expired: // one never arrives if it has been acknowledged or deleted since the start
			if len(c.arrivals) == 0 && time.Since(progressAt) > c.info.Config.AckWait+time.Second {
				return errDeliveryLost
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	for _, seq := range slices.Sorted(maps.Keys(arrived)) {
		c.enqueue(arrived[seq])
	}
	return nil
}

func (c *consumer) noteArrival(m *message) {
	c.took(m)
	c.hasNewest = m.isNewest
}

// accept queues a message from arrivals.
func (c *consumer) accept(m *message) {
	c.noteArrival(m)
	c.enqueue(m)
}

func (c *consumer) enqueue(m *message) {
	isSame := func(other *message) bool { return other.position.seq == m.position.seq }
	switch {
	case m.position.seq > c.lastQueued:
		c.lastQueued = m.position.seq
		c.queue = append(c.queue, m)
	case !slices.ContainsFunc(c.queue, isSame) && !slices.ContainsFunc(c.held, isSame):
		c.settle(m, true) // the first acknowledgement was late or lost
	}
}

// next returns a batch of what has arrived, which may be empty. Call pass before the next call.
func (c *consumer) next() []*message {
	for len(c.queue) < ingest.MaxBurst && len(c.arrivals) > 0 {
		c.accept(<-c.arrivals)
	}
	return nextBatch(c.queue)
}

// pass ends a batch.
func (c *consumer) pass(batch []*message) {
	for _, m := range batch {
		m.Data = nil
	}
	c.held = append(c.held, batch...)
	c.queue = slices.Delete(c.queue, 0, len(batch))
}

// passedUpTo returns the stream sequence up to which no message is still to come in a batch.
func (c *consumer) passedUpTo() uint64 {
	if len(c.queue) > 0 {
		return c.queue[0].position.seq - 1
	}
	return max(c.lastQueued, c.info.Delivered.Stream)
}

func (c *consumer) isIdle() bool { return c.hasNewest && len(c.queue) == 0 }

// isCongested reports whether their server will soon deliver nothing more, because of the held messages.
func (c *consumer) isCongested() bool { return 4*len(c.held) >= 3*c.info.Config.MaxAckPending }

// acknowledge settles the passed messages, except those that their stream must keep.
func (c *consumer) acknowledge(mustKeep func(*message) bool) {
	if c.info.Config.AckPolicy == jetstream.AckExplicitPolicy {
		c.held = slices.DeleteFunc(c.held, func(m *message) bool {
			if mustKeep(m) {
				return false
			}
			c.settle(m, true)
			return true
		})
		return
	}
	count := slices.IndexFunc(c.held, mustKeep) // an acknowledgement covers all earlier messages
	if count < 0 {
		count = len(c.held)
	}
	for i, m := range c.held[:count] {
		c.settle(m, i == count-1)
	}
	c.held = slices.Delete(c.held, 0, count)
}

// settle ignores errors, because the message is then delivered again.
func (c *consumer) settle(m *message, needsAck bool) {
	c.inProgress.remove(m)
	switch {
	case m.rejected != nil: // their server publishes an advisory
		_ = c.nc.Publish(m.Reply, []byte("+TERM "+m.rejected.Error()))
	case needsAck:
		_ = c.nc.Publish(m.Reply, []byte("+ACK"))
	}
}
