package broadcaster

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/internal/worker/jobconsumer"
	"github.com/statuswire/statuswire/status"
)

const (
	// deliveryTimeout lets a dead worker's run time out before JetStream, with its default AckWait of
	// 30 s, delivers the message again.
	deliveryTimeout    = 15 * time.Second
	defaultConcurrency = 10
)

// ConsumeOptions configures Publisher.ConsumeJobs. A zero field selects its default.
type ConsumeOptions struct {
	// Concurrency is how many handlers run at a time. A postponed delivery does not count. Default 10.
	Concurrency int
}

// ConsumeJobs works on the messages of a JetStream pull consumer with explicit acknowledgements.
// handle calls Delivery.Job, and returns its error.
//
//   - A message is fetched only when a handler can start, and is kept in progress until that returns.
//   - After nil, it is acknowledged. That includes a job that waits for an answer: publish it again
//     from AnswerHandler.
//   - After an error or a panic, JetStream retries it, up to the consumer's MaxDeliver. The delay is the
//     consumer's BackOff, or else doubles from a second to ten minutes.
//   - An error from Delivery.GiveUp, or for a question that has expired, terminates it.
//   - While another worker holds its run, it stays in progress here, and so uses up no delivery.
//   - If it will not return, for example because MaxDeliver was lowered, a run that is queued for it fails.
//
// When ctx ends, so do the handlers' contexts. ConsumeJobs waits for the handlers, hands the unfinished
// messages back, and returns nil once the server has them. Another worker gets them after a second,
// whatever the BackOff. ConsumeJobs returns an error if the consumer is deleted or its connection is
// closed. Other errors go to the default slog logger.
func (p *Publisher) ConsumeJobs(ctx context.Context, consumer jetstream.Consumer, handle func(context.Context, *Delivery) error, opts ConsumeOptions) error {
	if err := options.ZeroOrAtLeast("consume jobs: concurrency", opts.Concurrency, 1); err != nil {
		return err
	}
	if consumer == nil || handle == nil {
		return errors.New("consume jobs: the consumer or the handler is nil")
	}
	concurrency := cmp.Or(opts.Concurrency, defaultConcurrency)
	return jobconsumer.Run(ctx, consumer, concurrency, func(ctx context.Context, m *jobconsumer.Message) error {
		return handle(ctx, &Delivery{Subject: m.Subject(), Header: m.Headers(), Data: m.Data(), publisher: p, message: m})
	})
}

// Delivery is a JetStream message in a handler of Publisher.ConsumeJobs.
type Delivery struct {
	Subject string
	Header  nats.Header
	Data    []byte

	publisher *Publisher
	message   *jobconsumer.Message
}

// Job is Publisher.Job with JetStream as JobOptions.Queue. The default JobOptions.Timeout is 15 s, also
// if QueueRun has set another.
func (d *Delivery) Job(ctx context.Context, c status.ConversationID, id string, work Work, opts ...JobOptions) error {
	o, err := oneJobOptions(opts)
	if err != nil {
		return err
	}
	o.Timeout = cmp.Or(o.Timeout, deliveryTimeout)
	o.Queue = Queue{Retry: d.retry, Postpone: d.Postpone, EnqueuedAt: d.message.EnqueuedAt}
	var attempt status.Attempt
	client := d.publisher.client(c, d.message.EnqueuedAt)
	name := string(c) + " " + id
	// It is set first, because the work may panic.
	d.message.SetUnfinished(name, func(ctx context.Context) error { return jobclaim.FailUndelivered(ctx, client, id, attempt) })
	call := jobCall{publisher: d.publisher, conversation: c, id: id, opts: o, hasWaited: d.message.WasPostponed, lastAttempt: &attempt}
	if err := call.deliverJob(ctx, work); err != nil {
		return err
	}
	d.message.SetUnfinished(name, nil)
	return nil
}

// Postpone returns an error for the work or the handler to return. The handler is then called again
// after wait, which uses up no delivery.
func (d *Delivery) Postpone(wait time.Duration) error { return jobconsumer.Postponement{Wait: wait} }

// GiveUp marks err as one that no retry can fix. Return the result from the work or the handler.
func (d *Delivery) GiveUp(err error) error { return jobconsumer.Permanent(err) }

func (d *Delivery) retry(err error) Retry {
	action, wait := d.message.After(err)
	return Retry{Follows: action.Redelivers(), Postponed: action == jobconsumer.Postpone, After: wait}
}
