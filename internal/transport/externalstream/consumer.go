package externalstream

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natslink"
)

const (
	// pullMessages are requested ahead, while earlier ones are stored.
	pullMessages = 1024
	// pullExpiry limits how long a stalled node's request can still take messages.
	pullExpiry = 4 * time.Second
)

// errDeliveryLost is usual after a reconnect or a takeover. A new consumer gets the messages again.
var errDeliveryLost = errors.New("a delivery has not arrived: check that nothing else reads this consumer")

// consumer returns a durable consumer's messages in the order of the stream. JetStream itself delivers
// new messages before it repeats unacknowledged ones. It is not safe for concurrent use.
type consumer struct {
	nc     *nats.Conn
	info   *jetstream.ConsumerInfo // at the start
	prefix natslink.Prefix
	skew   time.Duration // by which this node's clock is ahead

	arrivals     chan *message
	lastDelivery uint64
	queue        []*message // in order, and not acknowledged
	hasNewest    bool       // nothing waited behind the last delivery
	lastQueued   uint64     // stream sequence
}

// consume pulls messages until ctx ends. It passes an error of the consumer to fail, which must end ctx.
func consume(ctx context.Context, nc *nats.Conn, durable jetstream.Consumer, prefix natslink.Prefix, fail func(error)) (*consumer, error) {
	info := durable.CachedInfo()
	c := &consumer{nc: nc, info: info, prefix: prefix, arrivals: make(chan *message, pullMessages), lastDelivery: info.Delivered.Consumer}
	if !info.TimeStamp.IsZero() {
		c.skew = time.Since(info.TimeStamp)
	}
	handle := func(delivered jetstream.Msg) {
		m, err := c.parse(delivered)
		if err != nil {
			fail(err)
			return
		}
		select {
		case c.arrivals <- m:
		case <-ctx.Done():
		}
	}
	batch := pullMessages
	if limit := info.Config.MaxRequestBatch; limit > 0 {
		batch = min(batch, limit)
	}
	pulls, err := durable.Consume(handle, jetstream.PullMaxMessages(batch), jetstream.PullExpiry(pullExpiry),
		jetstream.ConsumeErrHandler(func(_ jetstream.ConsumeContext, err error) { fail(err) }))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, pulls.Stop)
	return c, nil
}

func (c *consumer) parse(delivered jetstream.Msg) (*message, error) {
	meta, err := delivered.Metadata()
	if err != nil {
		return nil, err
	}
	m := &message{
		Msg:         delivered,
		position:    position{c.info.Stream, meta.Sequence.Stream, meta.Timestamp.UnixNano()},
		delivery:    meta.Sequence.Consumer,
		publishedAt: meta.Timestamp.Add(c.skew),
		isNewest:    meta.NumPending == 0,
	}
	m.conversation, m.category, _ = c.prefix.Split(delivered.Subject()) // checkSubject rejects empty ones
	return m, nil
}

// acknowledgedUpTo returns the stream sequence that earlier readers had reached.
func (c *consumer) acknowledgedUpTo() uint64 {
	if c.info.NumAckPending == 0 {
		return c.info.Delivered.Stream
	}
	return c.info.AckFloor.Stream
}

// receive returns the next delivery, unless one is missing before it.
func (c *consumer) receive(ctx context.Context) (*message, error) {
	select {
	case m := <-c.arrivals:
		c.lastDelivery++
		if m.delivery != c.lastDelivery {
			return nil, errDeliveryLost
		}
		c.hasNewest = m.isNewest
		return m, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// awaitRedeliveries fills the queue, once all that earlier readers left unacknowledged has arrived.
func (c *consumer) awaitRedeliveries(ctx context.Context) error {
	// One never arrives if it has been acknowledged or deleted since the start.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	patience := c.info.Config.AckWait + pullExpiry
	timeout := time.AfterFunc(patience, func() { cancel(errDeliveryLost) })
	defer timeout.Stop()
	held := map[uint64]*message{}
	for missing := c.info.NumAckPending; missing > 0; {
		m, err := c.receive(ctx)
		if err != nil {
			return err
		}
		if m.position.seq <= c.info.Delivered.Stream && held[m.position.seq] == nil {
			missing--
			timeout.Reset(patience)
		}
		held[m.position.seq] = m
	}
	for _, seq := range slices.Sorted(maps.Keys(held)) {
		c.enqueue(held[seq])
	}
	return nil
}

func (c *consumer) enqueue(m *message) {
	switch {
	case m.position.seq > c.lastQueued:
		c.lastQueued = m.position.seq
		c.queue = append(c.queue, m)
	case len(c.queue) == 0 || m.position.seq < c.queue[0].position.seq:
		_ = m.Ack() // the first one was late or lost; if this fails too, the message comes again
	}
}

// next waits for a round, which must be acknowledged before the next call.
func (c *consumer) next(ctx context.Context) ([]*message, error) {
	for len(c.queue) == 0 || c.canTakeMore() {
		m, err := c.receive(ctx)
		if err != nil {
			return nil, err
		}
		c.enqueue(m)
	}
	return nextRound(c.queue), nil
}

func (c *consumer) isIdle() bool { return c.hasNewest && len(c.queue) == 0 }

func (c *consumer) canTakeMore() bool { return len(c.queue) < ingest.MaxBurst && len(c.arrivals) > 0 }

// acknowledge ends a round. If it had run requests, it waits for the server, because they must not be
// repeated after later messages.
func (c *consumer) acknowledge(ctx context.Context, round []*message) error {
	last := round[len(round)-1]
	for _, m := range round {
		// If one of these fails, the message is delivered again.
		switch {
		case m.rejected != nil:
			_ = m.TermWithReason(m.rejected.Error()) // the server publishes an advisory
		case m == last || c.info.Config.AckPolicy == jetstream.AckExplicitPolicy:
			_ = m.Ack()
		}
	}
	if slices.ContainsFunc(round, (*message).isRequest) {
		ctx, cancel := context.WithTimeout(ctx, apiTimeout)
		defer cancel()
		if _, err := c.nc.RequestWithContext(ctx, last.Reply(), nil); err != nil { // DoubleAck cannot follow Term
			return fmt.Errorf("acknowledge: %w", err)
		}
	}
	c.queue = slices.Delete(c.queue, 0, len(round))
	return nil
}
