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
	// maxRequests limits the concurrent requests of one node to one receiver.
	maxRequests = 16
	// pullTimeout is how long a pull waits for events, and so how long a lost one delays them.
	pullTimeout = 3 * time.Second
	// maxRetryAfter limits the delay that a receiver can ask for.
	maxRetryAfter = time.Hour
)

// consume delivers events until Stop. It pulls only as many as it can send at once, so that none
// waits on this node while another node is idle.
func (b *backlog) consume() {
	ctx := b.loops.Context()
	slots := make(chan struct{}, maxRequests)
	backoff := pause.Backoff{First: 100 * time.Millisecond, Max: time.Second}
	var consumer jetstream.Consumer
	for ctx.Err() == nil {
		var err error
		if consumer == nil {
			consumer, err = b.ensureConsumer(ctx)
		}
		if err == nil {
			consumer, err = b.pull(ctx, consumer, slots)
		}
		if err == nil {
			backoff.Reset()
			continue
		}
		consumer = nil
		if backoff.Wait(ctx.Done()) {
			b.warnStream.Do(func() { b.log.Warn("cannot read the backlog of a webhook receiver; retrying", "error", err) })
		}
	}
}

// ensureConsumer creates the receiver's consumer, which all nodes share. Events stay in the
// stream until they are acknowledged, so a new consumer continues where an earlier one was.
func (b *backlog) ensureConsumer(ctx context.Context) (jetstream.Consumer, error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	consumer, err := b.js.Consumer(ctx, engine.StreamWebhooks, b.name)
	if !errors.Is(err, jetstream.ErrConsumerNotFound) {
		return consumer, err
	}
	return b.js.CreateOrUpdateConsumer(ctx, engine.StreamWebhooks, jetstream.ConsumerConfig{
		Durable: b.name, FilterSubject: b.subject, AckPolicy: jetstream.AckExplicitPolicy, AckWait: b.opts.AckWait,
		MaxAckPending:     -1,                   // events that wait for a retry must not block the others
		InactiveThreshold: engine.WebhookMaxAge, // removes the consumer of a removed receiver
	})
}

// pull waits for a free slot, and starts a request for each event that arrives. It returns the
// consumer for the next pull, or nil if it may no longer exist.
func (b *backlog) pull(ctx context.Context, consumer jetstream.Consumer, slots chan struct{}) (jetstream.Consumer, error) {
	select {
	case slots <- struct{}{}:
		<-slots // only this goroutine takes slots, so it stays free
	case <-ctx.Done():
		return consumer, nil
	}
	pullCtx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	batch, err := consumer.Fetch(cap(slots)-len(slots), jetstream.FetchContext(pullCtx))
	if err != nil {
		return nil, err
	}
	for m := range batch.Messages() {
		slots <- struct{}{}
		b.requests.Go(func() {
			defer func() { <-slots }()
			b.deliver(m)
		})
	}
	if err = batch.Error(); errors.Is(err, context.DeadlineExceeded) { // JetStream did not end the pull
		return nil, nil
	}
	return consumer, err
}

// deliver sends one event and reports the outcome to JetStream. If that report is lost, the
// event comes again after Options.AckWait.
func (b *backlog) deliver(m jetstream.Msg) {
	meta, err := m.Metadata()
	if err != nil {
		return
	}
	id := m.Headers().Get(webhook.HeaderID)
	err = b.send(m, id)
	if err == nil {
		b.unavailable.Store(0)
		b.settle(m)
		b.lastDelivered.Store(new(time.Now().UTC()))
		b.delivered.Add(1)
		return
	}
	if b.requests.Context().Err() != nil {
		_ = m.NakWithDelay(time.Millisecond) // one without a delay is forgotten at a restart (nats-server 2.15.3)
		return
	}
	var retryAfter time.Duration
	var httpStatus int
	rejection, replied := errors.AsType[*rejection](err)
	if replied {
		retryAfter, httpStatus = rejection.retryAfter, rejection.code
	}
	if b.opts.OnFailed != nil {
		b.opts.OnFailed(b.name, m.Data(), httpStatus, err)
	}
	if time.Since(meta.Timestamp) < b.opts.RetryFor {
		_ = m.NakWithDelay(max(b.opts.retryDelay(meta.NumDelivered), retryAfter))
		b.warnFailed.Do(func() { b.log.Warn("a webhook failed and will be retried", "id", id, "error", err) })
	} else {
		b.settle(m)
		b.expired.Add(1)
		b.warnExpired.Do(func() { b.log.Error("a webhook failed for too long and was dropped", "id", id, "error", err) })
	}
	b.failed.Add(1)
	// Slow down for a receiver that is down or overloaded, but not for one that rejects some
	// events: retries come first, so they would keep the other events waiting.
	if replied && !rejection.unavailable() {
		b.unavailable.Store(0)
	} else if b.unavailable.Add(1) > maxRequests {
		pause.For(b.loops.Done(), b.opts.FirstRetry)
	}
}

// send makes the request, and meanwhile keeps JetStream from giving the event to another node.
func (b *backlog) send(m jetstream.Msg, id string) error {
	ctx, cancel := context.WithTimeout(b.requests.Context(), b.opts.Timeout)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- b.endpoint.post(ctx, id, m.Data()) }()
	tick := time.NewTicker(b.opts.AckWait / 3)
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

// settle removes an event from the backlog. It waits for JetStream's reply, so that a shutdown
// does not repeat the event.
func (b *backlog) settle(m jetstream.Msg) {
	ctx, cancel := context.WithTimeout(context.Background(), apiTimeout)
	defer cancel()
	_ = m.DoubleAck(ctx)
}

// retryDelay returns the delay after the given number of failures. Up to a fifth of it is
// random, so that events that failed together do not return together.
func (o Options) retryDelay(failures uint64) time.Duration {
	delay := o.FirstRetry
	for ; failures > 1 && delay < o.MaxRetry; failures-- {
		delay *= 2
	}
	delay = min(delay, o.MaxRetry)
	return delay - rand.N(delay/5+1)
}
