package jobconsumer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	firstRetryWait = time.Second
	maxRetryWait   = 10 * time.Minute
	ackTimeout     = 5 * time.Second
)

// Action is what happens to a message after its handler.
type Action int

// The actions.
const (
	Acknowledge Action = iota
	Postpone           // this worker calls the handler again
	Retry              // JetStream delivers it again
	Exhaust            // it has failed in its last delivery
	Terminate          // no retry can help
)

// Postponement is the error of a handler that wants to be called again.
type Postponement struct{ Wait time.Duration }

func (p Postponement) Error() string { return fmt.Sprintf("the job is postponed by %v", p.Wait) }

type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// Permanent marks an error as one that terminates the message, unless it is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return permanentError{err}
}

// Message is one delivery of a job.
type Message struct {
	jetstream.Msg
	WasPostponed bool

	delivery int // from 1
	config   jetstream.ConsumerConfig
	log      *slog.Logger
}

func newMessage(msg jetstream.Msg, config jetstream.ConsumerConfig, log *slog.Logger) (*Message, error) {
	metadata, err := msg.Metadata()
	if err != nil {
		return nil, err
	}
	log = log.With("sequence", metadata.Sequence.Stream, "delivery", metadata.NumDelivered)
	return &Message{Msg: msg, delivery: max(int(metadata.NumDelivered), 1), config: config, log: log}, nil
}

// After returns what follows if the handler returns err, and the time until the next call, if any.
func (m *Message) After(err error) (Action, time.Duration) {
	postponement, isPostponed := errors.AsType[Postponement](err)
	switch {
	case err == nil:
		return Acknowledge, 0
	case isPostponed:
		return Postpone, postponement.Wait
	case errors.As(err, new(permanentError)), errors.Is(err, status.ErrQuestionClosed):
		return Terminate, 0
	case m.config.MaxDeliver > 0 && m.delivery >= m.config.MaxDeliver:
		return Exhaust, 0
	}
	return Retry, m.retryWait()
}

func (m *Message) retryWait() time.Duration {
	if waits := m.config.BackOff; len(waits) > 0 {
		return waits[min(m.delivery, len(waits))-1]
	}
	doublings := min(m.delivery-1, 20) // more could overflow
	return min(firstRetryWait<<doublings, maxRetryWait)
}

// keepInProgress prevents a redelivery until stop is called.
func (m *Message) keepInProgress() (stop func()) {
	shortestWait := slices.Min(append([]time.Duration{m.config.AckWait}, m.config.BackOff...))
	stopped := make(chan struct{})
	var extending sync.WaitGroup
	extending.Go(func() {
		for range pause.Ticks(stopped, max(shortestWait/3, time.Millisecond)) {
			_ = m.InProgress() // at worst, a second delivery waits for this one
		}
	})
	return func() {
		close(stopped)
		extending.Wait()
	}
}

// settle tells JetStream how the handler has ended.
func (m *Message) settle(ctx context.Context, handlerErr error) {
	var err error
	switch action, wait := m.After(handlerErr); {
	case action == Acknowledge:
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ackTimeout)
		defer cancel()
		err = m.DoubleAck(ctx)
	case action == Terminate:
		m.log.Error("a job has failed permanently", "error", handlerErr)
		err = m.Term()
	case action == Exhaust:
		m.log.Error("a job has not finished in its last delivery", "error", handlerErr)
		err = m.Nak() // unlike Term, it leaves the message in a work queue, and causes the advisory for MaxDeliver
	case ctx.Err() != nil:
		err = m.redeliverAfter(firstRetryWait) // by then, this worker's fetch has ended
	default:
		m.log.Warn("a job has failed, and will be retried", "error", handlerErr, "after", wait)
		err = m.redeliverAfter(wait)
	}
	if err != nil {
		m.log.Warn("cannot tell JetStream how a job has ended; it may be delivered again", "error", err)
	}
}

func (m *Message) redeliverAfter(wait time.Duration) error {
	if len(m.config.BackOff) > 0 {
		return m.InProgress() // restarts the consumer's own delay, to which that of a NAK would be added
	}
	return m.NakWithDelay(wait)
}
