package webhooks

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/internal/store/engine"
)

const (
	// pullTimeout is how long a pull waits for events, and so how long a lost one delays them.
	pullTimeout = 3 * time.Second
	// maxRetryAfter limits the delay that a receiver can ask for.
	maxRetryAfter = time.Hour
)

// consume delivers events until Stop. It pulls only as many as it can send at once, so that none
// waits on this node while another node is idle.
func (sp *spool) consume() {
	ctx := sp.loops.Context()
	backoff := pause.Backoff{First: 100 * time.Millisecond, Max: time.Second}
	var consumer jetstream.Consumer
	for ctx.Err() == nil {
		var err error
		if consumer == nil {
			consumer, err = sp.ensureConsumer(ctx)
		}
		if err == nil {
			consumer, err = sp.pull(ctx, consumer)
		}
		if err == nil {
			backoff.Reset()
			continue
		}
		consumer = nil
		sp.overtaking.reset()
		if backoff.Wait(ctx.Done()) {
			sp.warnStream.Do(func() { sp.log.Warn("cannot read the backlog of a webhook receiver; retrying", "error", err) })
		}
	}
}

// ensureConsumer creates the receiver's consumer, which all nodes share. Events stay in the
// stream until they are acknowledged, so a new consumer continues where an earlier one was.
func (sp *spool) ensureConsumer(ctx context.Context) (jetstream.Consumer, error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	consumer, err := sp.js.Consumer(ctx, engine.StreamWebhooks, sp.name)
	if !errors.Is(err, jetstream.ErrConsumerNotFound) {
		return consumer, err
	}
	return sp.js.CreateOrUpdateConsumer(ctx, engine.StreamWebhooks, jetstream.ConsumerConfig{
		Durable: sp.name, FilterSubject: sp.subject, AckPolicy: jetstream.AckExplicitPolicy, AckWait: sp.opts.AckWait,
		MaxAckPending:     -1,                   // events that wait for a retry must not block the others
		InactiveThreshold: engine.WebhookMaxAge, // removes the consumer of a removed receiver
	})
}

// pull waits until a first try can begin, and dispatches the events that arrive. It returns the
// consumer for the next pull, or nil if it may no longer exist.
func (sp *spool) pull(ctx context.Context, consumer jetstream.Consumer) (jetstream.Consumer, error) {
	room := sp.slots.awaitRoom(ctx)
	if room == 0 {
		return consumer, nil
	}
	pullCtx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	batch, err := consumer.Fetch(room, jetstream.FetchContext(pullCtx))
	if err != nil {
		return nil, err
	}
	empty := true
	for m := range batch.Messages() {
		empty = false
		sp.dispatch(m)
	}
	if empty { // another node may have taken the new event
		sp.overtaking.reset()
	}
	if err = batch.Error(); errors.Is(err, context.DeadlineExceeded) { // JetStream did not end the pull
		return nil, nil
	}
	return consumer, err
}

// dispatch starts the request for an event. JetStream hands out due retries before new events, so a
// retry that gets no slot must go back at once.
func (sp *spool) dispatch(m jetstream.Msg) {
	meta, err := m.Metadata()
	if err != nil {
		return
	}
	sp.overtaking.observe(meta)
	var taken *slot
	if meta.NumDelivered == 1 {
		taken = sp.slots.takeFirst(sp.requests.Context())
	} else if taken = sp.slots.takeRetry(sp.requests.Context(), meta.NumPending); taken == nil {
		sp.retryLater(m, sp.slots.postpone(sp.opts.retryDelay(meta.NumDelivered, time.Since(meta.Timestamp))))
		return
	}
	sp.requests.Go(func() {
		defer sp.slots.release(taken)
		sp.deliver(m, meta, taken)
	})
}

// deliver sends one event and reports the outcome to JetStream. If that report is lost, the
// event comes again after Options.AckWait.
func (sp *spool) deliver(m jetstream.Msg, meta *jetstream.MsgMetadata, taken *slot) {
	id := m.Headers().Get(webhook.HeaderID)
	err := sp.send(taken.ctx, m, id)
	if err == nil {
		sp.slots.markAvailable()
		sp.settle(m)
		sp.lastDelivered.Store(new(time.Now().UTC()))
		sp.delivered.Add(1)
		return
	}
	if taken.ctx.Err() != nil { // a shutdown or a first try has aborted it
		sp.retryLater(m, time.Millisecond) // one without a delay is forgotten at a restart (nats-server 2.15.3)
		return
	}
	var retryAfter time.Duration
	var httpStatus int
	rejection, replied := errors.AsType[*rejection](err)
	if replied {
		retryAfter = rejection.retryAfter
		httpStatus = rejection.code
	}
	if sp.opts.OnFailed != nil {
		sp.opts.OnFailed(sp.name, m.Data(), httpStatus, err)
	}
	if age := time.Since(meta.Timestamp); age < sp.opts.RetryFor {
		sp.retryLater(m, max(sp.opts.retryDelay(meta.NumDelivered, age), retryAfter))
		sp.warnFailed.Do(func() { sp.log.Warn("a webhook failed and will be retried", "id", id, "error", err) })
	} else {
		sp.settle(m)
		sp.expired.Add(1)
		sp.warnExpired.Do(func() { sp.log.Error("a webhook failed for too long and was dropped", "id", id, "error", err) })
	}
	sp.failed.Add(1)
	// Slow down for a receiver that is down or overloaded, but not for one that rejects some events.
	if replied && !rejection.unavailable() {
		sp.slots.markAvailable()
	} else if taken.unavailable.Add(1) > maxRequests {
		select {
		case <-time.After(sp.opts.FirstRetry):
		case <-taken.ctx.Done():
		case <-sp.loops.Done():
		}
	}
}

// retryLater gives an event back to JetStream for at least the delay.
func (sp *spool) retryLater(m jetstream.Msg, delay time.Duration) {
	_ = m.NakWithDelay(max(delay, sp.overtaking.minDelay()))
}

// send makes the request, and meanwhile keeps JetStream from giving the event to another node.
func (sp *spool) send(ctx context.Context, m jetstream.Msg, id string) error {
	ctx, cancel := context.WithTimeout(ctx, sp.opts.Timeout)
	defer cancel()
	result := make(chan error, 1)
	go func() {
		body, err := sp.opts.withRunError(ctx, m.Data())
		if err == nil {
			err = sp.endpoint.post(ctx, id, body)
		}
		result <- err
	}()
	tick := time.NewTicker(sp.opts.AckWait / 3)
	defer tick.Stop()
	for {
		select {
		case err := <-result:
			return err
		case <-tick.C:
			_ = m.InProgress()
		}
	}
}

// settle removes an event from the spool. It waits for JetStream's reply, so that a shutdown
// does not repeat the event.
func (sp *spool) settle(m jetstream.Msg) {
	ctx, cancel := context.WithTimeout(context.Background(), apiTimeout)
	defer cancel()
	_ = m.DoubleAck(ctx)
}

// retryDelay returns the delay after an event's latest delivery by JetStream. Those include the
// postponed ones, so the delay is also limited to what doubling reaches at the event's age. Up to a
// fifth of it is random, so that events that failed together do not return together.
func (o Options) retryDelay(deliveries uint64, age time.Duration) time.Duration {
	delay := o.FirstRetry
	for ; deliveries > 1 && delay < o.MaxRetry && delay <= age*5/4; deliveries-- {
		delay *= 2
	}
	delay = min(delay, o.MaxRetry)
	return delay - rand.N(delay/5+1)
}
