package kvcache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	initialRetryDelay    = 50 * time.Millisecond
	maxRetryDelay        = 2 * time.Second
	maxAwaitedRetryDelay = 200 * time.Millisecond
	pullMessages         = 1024
	pullExpiry           = 30 * time.Second
	consumerLinger       = time.Minute // the server removes an unused consumer after this
	openTimeout          = 2 * time.Second
	deleteTimeout        = time.Second
	loadIdleTimeout      = 5 * time.Second // between two messages during a load
	maxReplacedRounds    = 10              // ends readReplaced on a busy bucket, if the key is really gone
)

// Reasons why a watch counts as broken.
var (
	errReconnected = errors.New("the connection was lost and re-established")
	errGap         = errors.New("the consumer skipped a message")
	errBehind      = errors.New("a stored write did not reach the watch")
	errLoadTimeout = errors.New("timed out waiting for pending updates")
)

// watch is one consumer on the bucket's stream. It is read by one goroutine.
type watch struct {
	consumer       jetstream.Consumer
	messages       jetstream.MessagesContext
	consumerSeq    uint64 // consumer sequence of the last message
	pending        uint64 // messages remaining after it
	lastRevision   uint64 // of the stream, before the consumer was created
	leaderRevision uint64 // the same from the leader, which a load must reach; 0 if not needed

	reconnects uint64 // the connection's reconnect count when it was opened
	stallCount int    // the stall count when it was opened
}

// openWatch creates a consumer that starts with the last message of each key.
func (b *Bucket[T]) openWatch(ctx context.Context) (*watch, error) {
	b.mu.Lock()
	b.pendingResync = nil
	b.mu.Unlock()
	reconnects := b.nc.Stats().Reconnects
	// Requests get no reply during an election, so use a short timeout.
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	// Read the state first, so that the consumer delivers everything it includes.
	stream, err := b.js.Stream(ctx, b.stream)
	if err != nil {
		return nil, fmt.Errorf("look up bucket %q: %w", b.name, err)
	}
	newest, stallCount, err := b.leaderRevision(ctx, stream.CachedInfo())
	if err != nil {
		return nil, fmt.Errorf("look up bucket %q: %w", b.name, err)
	}
	consumer, err := b.js.CreateConsumer(ctx, b.stream, jetstream.ConsumerConfig{
		Description:       "view of " + b.nc.Opts.Name,
		DeliverPolicy:     jetstream.DeliverLastPerSubjectPolicy,
		AckPolicy:         jetstream.AckNonePolicy,
		FilterSubject:     b.prefix + ">",
		InactiveThreshold: consumerLinger,
		MemoryStorage:     true,
		Replicas:          1,
	})
	if err != nil {
		return nil, fmt.Errorf("watch bucket %q: %w", b.name, err)
	}
	messages, err := consumer.Messages(
		jetstream.PullMaxMessages(pullMessages),
		jetstream.PullExpiry(pullExpiry),
		jetstream.PullHeartbeat(b.opts.Heartbeat),
		jetstream.WithMessagesErrOnMissingHeartbeat(true),
	)
	if err != nil {
		return nil, fmt.Errorf("watch bucket %q: %w", b.name, err)
	}
	return &watch{
		consumer: consumer, messages: messages,
		pending:      consumer.CachedInfo().NumPending,
		lastRevision: stream.CachedInfo().State.LastSeq,

		leaderRevision: newest, reconnects: reconnects, stallCount: stallCount,
	}, nil
}

// closeWatch stops the consumer, and tries to delete it on the server.
func (b *Bucket[T]) closeWatch(w *watch) {
	w.messages.Stop()
	ctx, cancel := context.WithTimeout(context.Background(), deleteTimeout)
	defer cancel()
	if err := b.js.DeleteConsumer(ctx, b.stream, w.consumer.CachedInfo().Name); err != nil {
		b.opts.Logger.Debug("bucket: cannot delete the consumer; leaving it to expire", "error", err)
	}
}

// next reads one message. The entry is nil if the key is invalid.
func (b *Bucket[T]) next(ctx context.Context, w *watch) (key string, e *Entry[T], revision uint64, err error) {
	m, err := w.messages.Next(jetstream.NextContext(ctx))
	if err != nil {
		return "", nil, 0, err
	}
	meta, err := m.Metadata()
	if err != nil {
		return "", nil, 0, err
	}
	if meta.Sequence.Consumer != w.consumerSeq+1 {
		return "", nil, 0, errGap
	}
	w.consumerSeq = meta.Sequence.Consumer
	w.pending = meta.NumPending
	revision = meta.Sequence.Stream
	key = strings.TrimPrefix(m.Subject(), b.prefix)
	e, err = b.codec.decodeEntry(key, m.Headers(), m.Data(), revision)
	if err != nil {
		b.opts.Logger.Error("bucket: cannot decode an entry; treating it as unknown",
			"bucket", b.name, "key", status.Quote(key), "revision", revision, "error", err)
	}
	if e != nil {
		e.storedNanos = meta.Timestamp.UnixNano()
	}
	return key, e, revision, nil
}

// isComplete reports whether reading up to revision covers everything that was stored before
// the watch began. The pending count alone is not enough: nats-server 2.15.2 counts an entry
// twice if it is replaced during the read, so the count may never reach zero.
func (w *watch) isComplete(revision uint64) bool {
	if revision < w.leaderRevision {
		return false // the consumer's replica may be behind
	}
	return w.pending == 0 || revision >= w.lastRevision
}

// load opens a watch and reads the whole bucket into a new table.
func (b *Bucket[T]) load(ctx context.Context) (*watch, *table[T], error) {
	t := b.view.beginLoad()
	w, err := b.openWatch(ctx)
	if err != nil {
		return nil, nil, err
	}
	if err = b.readUntil(ctx, w, t, w.isComplete); err == nil {
		t.revision = max(t.revision, w.lastRevision)
		err = b.readReplaced(ctx, w, t)
	}
	if err != nil {
		b.closeWatch(w)
		return nil, nil, fmt.Errorf("load bucket %q: %w", b.name, err)
	}
	return w, t, nil
}

// readUntil adds messages to t until isDone accepts its revision.
func (b *Bucket[T]) readUntil(ctx context.Context, w *watch, t *table[T], isDone func(revision uint64) bool) error {
	reading, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idleTimer := time.AfterFunc(loadIdleTimeout, func() { cancel(errLoadTimeout) })
	defer idleTimer.Stop()
	for !isDone(t.revision) {
		key, e, revision, err := b.next(reading, w)
		if err != nil {
			return cmp.Or(context.Cause(reading), err)
		}
		idleTimer.Reset(loadIdleTimeout)
		if e != nil {
			t.set(key, e)
		}
		t.revision = max(t.revision, revision)
	}
	return nil
}

// readReplaced reads on while t lacks a key that the view has. The consumer skips an entry that is
// replaced during the load, and the key would look deleted until its new entry arrives.
func (b *Bucket[T]) readReplaced(ctx context.Context, w *watch, t *table[T]) error {
	for round := 0; round < maxReplacedRounds && b.view.hasKeyMissingFrom(t); round++ {
		asking, cancel := context.WithTimeout(ctx, openTimeout)
		stream, err := b.js.Stream(asking, b.stream)
		cancel()
		if err != nil {
			return err
		}
		last := stream.CachedInfo().State.LastSeq
		if last <= t.revision {
			return nil
		}
		if err := b.readUntil(ctx, w, t, func(revision uint64) bool { return revision >= last }); err != nil {
			return err
		}
	}
	return nil
}

// retryDelayLimit returns the maximum delay between load attempts, which is shorter while
// callers may be waiting for the reload.
func (b *Bucket[T]) retryDelayLimit() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reloaded != nil {
		return maxAwaitedRetryDelay
	}
	return maxRetryDelay
}

// loadUntil retries load until it succeeds, ctx ends, or the connection is closed.
func (b *Bucket[T]) loadUntil(ctx context.Context) (*watch, *table[T], error) {
	for backoff := (pause.Backoff{First: initialRetryDelay}); ; backoff.Max = b.retryDelayLimit() {
		w, t, err := b.load(ctx)
		if err == nil || ctx.Err() != nil || b.nc.IsClosed() {
			return w, t, err
		}
		b.opts.Logger.Warn("bucket: load failed; retrying", "bucket", b.name, "error", err)
		if !backoff.Wait(ctx.Done()) {
			return nil, nil, err
		}
	}
}

// run keeps the view up to date until ctx ends.
func (b *Bucket[T]) run(ctx context.Context, w *watch) {
	for {
		err := b.follow(ctx, w)
		b.closeWatch(w)
		if ctx.Err() != nil {
			return
		}
		b.setBroken(err)
		b.opts.Logger.Warn("bucket: watch failed; reloading", "bucket", b.name, "error", err)
		var t *table[T]
		if w, t, err = b.loadOrRescue(ctx); err != nil {
			return // ctx has ended or the connection is closed permanently
		}
		b.applying.Lock()
		changed := b.view.replace(t)
		b.notify.announce(changed...)
		b.applying.Unlock()
		b.setLoaded(w)
		b.opts.Logger.Info("bucket: watch restored", "bucket", b.name, "entries", b.view.live(), "changed", len(changed))
	}
}

// follow applies messages to the view until the watch breaks, and returns the reason.
func (b *Bucket[T]) follow(parent context.Context, w *watch) error {
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	defer b.setResync(nil) // so that a resync requested during the next load is recorded
	if reason := b.setResync(cancel); reason != nil {
		return reason
	}
	for {
		key, e, revision, err := b.next(ctx, w)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			return err
		case e == nil:
			b.view.skip(revision)
		default:
			b.applying.Lock()
			b.view.set(key, e)
			b.notify.announce(key)
			b.applying.Unlock()
		}
	}
}

// setResync sets the function that cancels the active watch. It returns the reason for any
// resync that was requested since the watch was opened.
func (b *Bucket[T]) setResync(cancel context.CancelCauseFunc) (pending error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.resync = cancel
	return b.pendingResync
}

// breakWatch makes follow return, so that the bucket is reloaded.
func (b *Bucket[T]) breakWatch(reason error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.resync != nil {
		b.resync(reason)
		return
	}
	b.pendingResync = reason
}

// watchConnection breaks the watch after a reconnect. Messages in transit were lost, and there
// may be no later message to reveal the gap.
func (b *Bucket[T]) watchConnection(ctx context.Context, changes chan nats.Status) {
	defer b.nc.RemoveStatusListener(changes)
	for {
		select {
		case _, ok := <-changes:
			if !ok {
				return
			}
			b.breakWatch(errReconnected)
		case <-ctx.Done():
			return
		}
	}
}
