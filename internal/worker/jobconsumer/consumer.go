// Package jobconsumer fetches an application's jobs from JetStream, and acknowledges, extends and
// postpones their messages. Package broadcaster reports them as runs.
//
// JetStream counts every redelivery towards MaxDeliver, also one that a worker has asked for. A message
// that has to wait therefore stays with its worker, and none is fetched ahead into a buffer, where its
// AckWait would pass. A message that has gone back is watched, so that its job fails if it cannot return.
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
	source     *source
	unfinished *unfinished
	handle     Handler
	slots      chan struct{} // has an element for each running handler, and for the fetch
	log        *slog.Logger
}

// Run calls up to concurrency handlers at a time, until ctx ends or no more messages can arrive. It
// returns when all handlers have, and the server has received what becomes of their messages.
func Run(ctx context.Context, consumer jetstream.Consumer, concurrency int, handle Handler) error {
	info := consumer.CachedInfo()
	if info == nil || info.Config.AckPolicy != jetstream.AckExplicitPolicy {
		return errors.New("consume jobs: the consumer must have AckExplicitPolicy, or unfinished jobs would be lost")
	}
	w := &worker{
		source: &source{consumer: consumer},
		handle: handle,
		slots:  make(chan struct{}, concurrency),
		log:    slog.With("stream", info.Stream, "consumer", info.Name),
	}
	w.source.info.Store(info)
	w.unfinished = newUnfinished(w.source, w.log)

	stopWatching := make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() { w.unfinished.watch(stopWatching) })
	err := w.work(ctx)
	close(stopWatching)
	// A NAK is only buffered, and the process may exit next. This request sends it.
	if err := w.source.reread(); err != nil && !isDeletion(err) {
		w.log.Warn("cannot reach JetStream while stopping; unfinished jobs may return only after AckWait", "error", err)
	}
	watching.Wait()
	w.unfinished.failLostJobs()
	if err != nil {
		return fmt.Errorf("consume jobs: consumer %q: %w", info.Name, err)
	}
	return nil
}

// work fetches and processes messages. It returns when all are settled.
func (w *worker) work(ctx context.Context) error {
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
		if err := w.source.reread(); isDeletion(err) || errors.Is(err, nats.ErrConnectionClosed) {
			return err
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
	pull, endPull := context.WithCancel(context.WithoutCancel(ctx))
	defer endPull()
	unregister := context.AfterFunc(ctx, func() {
		_ = w.source.reread() // a message that is on its way arrives meanwhile, instead of waiting for AckWait
		endPull()
	})
	defer unregister()
	wait := min(fetchWait, cmp.Or(w.source.config().MaxRequestExpires, fetchWait))
	msg, err := w.source.consumer.Next(jetstream.FetchContext(pullContext{pull, time.Now().Add(wait)}))
	switch {
	case err == nil:
		w.source.compareClocks()
		return newMessage(msg, w.source, ctx.Done(), w.log)
	case ctx.Err() != nil, errors.Is(err, nats.ErrTimeout):
		return nil, nil
	}
	return nil, err
}

// process takes over the slot of the message's fetch.
func (w *worker) process(ctx context.Context, m *Message) {
	stopExtending := m.keepInProgress()
	err := w.handleUntilDecided(ctx, m)
	action, wait := m.After(err)
	if action == HandBack && m.hasBackOff() {
		time.Sleep(wait) // JetStream would add the consumer's delay to that of a NAK
	}
	stopExtending()
	m.settle(action, wait, err)
	w.unfinished.add(m, action, wait)
}

// handleUntilDecided calls the handler, and again after each postponement.
func (w *worker) handleUntilDecided(ctx context.Context, m *Message) error {
	for {
		err := w.handleInSlot(ctx, m)
		postponement, isPostponed := errors.AsType[Postponement](err)
		if !isPostponed {
			return err
		}
		m.WasPostponed = true
		pause.For(ctx.Done(), postponement.Wait)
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
