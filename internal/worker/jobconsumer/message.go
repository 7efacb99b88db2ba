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
	// handBackWait lets the fetches of stopping workers end, which would use up another delivery.
	handBackWait = time.Second
)

// Action is what happens to a message after its handler.
type Action int

// The actions.
const (
	Acknowledge Action = iota
	Postpone           // this worker calls the handler again
	Retry              // JetStream delivers it again
	HandBack           // the worker stops, and JetStream delivers it to another without the consumer's delay
	Exhaust            // it has not finished in its last delivery, or its consumer is deleted
	Terminate          // no retry can help
)

// Redelivers reports whether JetStream delivers the message again.
func (a Action) Redelivers() bool { return a == Retry || a == HandBack }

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
	EnqueuedAt   time.Time // by this process's clock

	sequence uint64
	delivery int // from 1
	source   *source
	stopping <-chan struct{} // closed when the worker stops
	jobs     sync.Map        // see SetUnfinished
	log      *slog.Logger
}

func newMessage(msg jetstream.Msg, source *source, stopping <-chan struct{}, log *slog.Logger) (*Message, error) {
	metadata, err := msg.Metadata()
	if err != nil {
		return nil, err
	}
	return &Message{
		Msg:        msg,
		EnqueuedAt: source.localTime(metadata.Timestamp),
		sequence:   metadata.Sequence.Stream,
		delivery:   max(int(metadata.NumDelivered), 1),
		source:     source,
		stopping:   stopping,
		log:        log.With("sequence", metadata.Sequence.Stream, "delivery", metadata.NumDelivered),
	}, nil
}

// SetUnfinished names a job that needs another call of the handler. fail is called if there will be
// none. A nil fail says that the job needs none any more.
func (m *Message) SetUnfinished(job string, fail FailJob) { m.jobs.Store(job, fail) }

// After returns what follows if the handler returns err, and the time until the next call, if any. For
// a failure, it reads the consumer's settings again.
func (m *Message) After(err error) (Action, time.Duration) {
	postponement, isPostponed := errors.AsType[Postponement](err)
	switch {
	case err == nil:
		return Acknowledge, 0
	case isPostponed:
		return Postpone, postponement.Wait
	case errors.As(err, new(permanentError)), errors.Is(err, status.ErrQuestionClosed):
		return Terminate, 0
	}
	_ = m.source.reread() // otherwise the last known settings apply, and unfinished notices a change
	if !m.source.redelivers(m.delivery) {
		return Exhaust, 0
	}
	select {
	case <-m.stopping:
		return HandBack, handBackWait
	default:
		return Retry, m.retryWait()
	}
}

func (m *Message) hasBackOff() bool { return len(m.source.config().BackOff) > 0 }

func (m *Message) retryWait() time.Duration {
	if waits := m.source.config().BackOff; len(waits) > 0 {
		return waits[min(m.delivery, len(waits))-1]
	}
	doublings := min(m.delivery-1, 20) // more could overflow
	return min(firstRetryWait<<doublings, maxRetryWait)
}

// keepInProgress prevents a redelivery until stop is called.
func (m *Message) keepInProgress() (stop func()) {
	config := m.source.config()
	shortestWait := slices.Min(append([]time.Duration{config.AckWait}, config.BackOff...))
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
func (m *Message) settle(action Action, wait time.Duration, handlerErr error) {
	var err error
	switch action {
	case Acknowledge:
		ctx, cancel := context.WithTimeout(context.Background(), ackTimeout)
		defer cancel()
		err = m.DoubleAck(ctx)
	case Terminate:
		m.log.Error("a job has failed permanently", "error", handlerErr)
		err = m.Term()
	case Exhaust:
		m.log.Error("a job has not finished in its last delivery", "error", handlerErr)
		err = m.Nak() // unlike Term, it leaves the message in a work queue, and causes the advisory for MaxDeliver
	case HandBack:
		err = m.handBack(wait)
	default:
		m.log.Warn("a job has failed, and will be retried", "error", handlerErr, "after", wait)
		err = m.redeliverAfter(wait)
	}
	if err != nil {
		m.log.Warn("cannot tell JetStream how a job has ended; it may be delivered again", "error", err)
	}
}

func (m *Message) handBack(wait time.Duration) error {
	if m.hasBackOff() {
		return m.Nak() // the worker has done the waiting
	}
	return m.NakWithDelay(wait)
}

func (m *Message) redeliverAfter(wait time.Duration) error {
	if m.hasBackOff() {
		return m.InProgress() // restarts the consumer's own delay, to which that of a NAK would be added
	}
	return m.NakWithDelay(wait)
}
