// Package jobconsumer fetches an application's jobs from JetStream, and acknowledges, extends and
// postpones their messages. Package broadcaster reports them as runs.
//
// JetStream counts every redelivery towards MaxDeliver, also one that a worker has asked for. A message
// that has to wait therefore stays with its worker, and none is fetched ahead into a buffer, where its
// AckWait would pass.
package jobconsumer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// fetchWait is short, because a fetch occupies a slot that a postponed message may need.
	fetchWait      = 3 * time.Second
	fetchRetryWait = time.Second
)

// Handler works on a message. Message.After says what its error leads to.
type Handler func(context.Context, *Message) error

type worker struct {
	consumer jetstream.Consumer
	config   jetstream.ConsumerConfig
	handle   Handler
	slots    chan struct{} // has an element for each running handler, and for the fetch
	log      *slog.Logger
}

// Run calls up to concurrency handlers at a time, until ctx ends or no more messages can arrive. It
// returns when all handlers have.
func Run(ctx context.Context, consumer jetstream.Consumer, concurrency int, handle Handler) error {
	info := consumer.CachedInfo()
	if info == nil || info.Config.AckPolicy != jetstream.AckExplicitPolicy {
		return errors.New("consume jobs: the consumer must have AckExplicitPolicy, or unfinished jobs would be lost")
	}
	w := &worker{
		consumer: consumer,
		config:   info.Config,
		handle:   handle,
		slots:    make(chan struct{}, concurrency),
		log:      slog.With("stream", info.Stream, "consumer", info.Name),
	}
	var messages sync.WaitGroup
	defer messages.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for w.acquireSlot(ctx) {
		m, err := w.fetch(ctx)
		if m != nil {
			messages.Go(func() { w.process(ctx, m) })
			continue
		}
		w.releaseSlot()
		if err == nil {
			continue
		}
		if err := w.checkConsumer(ctx); err != nil {
			return fmt.Errorf("consume jobs: consumer %q: %w", info.Name, err)
		}
		w.log.Warn("cannot fetch a job; retrying", "error", err)
		pause.For(ctx.Done(), fetchRetryWait)
	}
	return nil
}

func (w *worker) acquireSlot(ctx context.Context) bool {
	select {
	case w.slots <- struct{}{}:
		return ctx.Err() == nil // otherwise nobody needs a slot any more
	case <-ctx.Done():
		return false
	}
}

func (w *worker) releaseSlot() { <-w.slots }

// pullContext tells the server when a pull expires, but does not end then. A message that the server
// sent at the last moment would otherwise be dropped, and use up a delivery.
type pullContext struct {
	context.Context
	expires time.Time
}

func (c pullContext) Deadline() (time.Time, bool) { return c.expires, true }

// fetch returns neither a message nor an error if none has arrived in time.
func (w *worker) fetch(ctx context.Context) (*Message, error) {
	wait := min(fetchWait, cmp.Or(w.config.MaxRequestExpires, fetchWait))
	msg, err := w.consumer.Next(jetstream.FetchContext(pullContext{ctx, time.Now().Add(wait)}))
	switch {
	case err == nil:
		return newMessage(msg, w.config, w.log)
	case ctx.Err() != nil, errors.Is(err, nats.ErrTimeout):
		return nil, nil
	}
	return nil, err
}

// checkConsumer returns an error if no later fetch can succeed.
func (w *worker) checkConsumer(ctx context.Context) error {
	_, err := w.consumer.Info(ctx)
	if errors.Is(err, jetstream.ErrConsumerNotFound) || errors.Is(err, jetstream.ErrStreamNotFound) || errors.Is(err, nats.ErrConnectionClosed) {
		return err
	}
	return nil
}

// process takes over the slot of the message's fetch.
func (w *worker) process(ctx context.Context, m *Message) {
	err := w.handleUntilDecided(ctx, m)
	m.settle(ctx, err)
}

// handleUntilDecided calls the handler, and again after each postponement.
func (w *worker) handleUntilDecided(ctx context.Context, m *Message) error {
	stopExtending := m.keepInProgress()
	defer stopExtending()
	for {
		err := w.handleInSlot(ctx, m)
		action, wait := m.After(err)
		if action != Postpone {
			return err
		}
		m.WasPostponed = true
		pause.For(ctx.Done(), wait)
		if !w.acquireSlot(ctx) {
			return context.Cause(ctx)
		}
	}
}

// handleInSlot turns a panic into an error, so that one job does not end the others.
func (w *worker) handleInSlot(ctx context.Context, m *Message) (err error) {
	defer w.releaseSlot()
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("panic: %v\n%s", value, debug.Stack())
		}
	}()
	return w.handle(ctx, m)
}
