package kvcache

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/fence"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/options"
)

// Bucket is an in-memory mirror of a key-value bucket. It is safe for concurrent use.
type Bucket[T any] struct {
	nc          *nats.Conn
	name        string
	codec       Codec[T]
	opts        Options
	stream      string // the bucket's backing stream
	prefix      string // subject prefix of its keys
	js          jetstream.JetStream
	leader      *leaderReader // nil if no other node writes to the bucket
	fetching    chan struct{} // semaphore of fetchUpTo
	notifyPeers WriteFunc
	awaited     atomic.Int64 // announced writes that onPeerWrite is waiting for
	view        *view[T]
	notify      *notifier
	applying    sync.Mutex // held from a change of the view until it is announced
	locks       stripedLock
	stalls      *fence.StallDetector
	tasks       lifecycle.Group

	mu               sync.Mutex              // guards the fields below
	running          bool                    // Start has succeeded
	resync           context.CancelCauseFunc // cancels the active watch
	pendingResync    error                   // a resync requested before the watch became active
	watchErr         error                   // nil while the watch is healthy
	brokenSince      time.Time
	loadedReconnects uint64 // the connection's reconnect count at the last load

	stallCount int           // process stalls so far
	reloaded   chan struct{} // closed after the reload that follows a stall; nil while current
}

// New returns a Bucket that is not yet started. The named bucket must exist, and nc must be
// allowed to read and write it. The caller must close nc. newIndex, if not nil, creates a
// secondary index of the entries.
func New[T any](nc *nats.Conn, name string, codec Codec[T], newIndex func() Index[T], opts Options) *Bucket[T] {
	opts = options.Fill(opts, DefaultOptions())
	b := &Bucket[T]{
		nc: nc, name: name, codec: codec, opts: opts,
		stream:      "KV_" + name,
		prefix:      "$KV." + name + ".",
		view:        newView(codec, newIndex),
		fetching:    make(chan struct{}, 1),
		notify:      newNotifier(),
		locks:       newStripedLock(),
		watchErr:    errors.New("not started"),
		brokenSince: time.Now(),
		stalls:      fence.NewStallDetector(stallCheckInterval),
	}
	if opts.Peers != nil {
		b.leader = newLeaderReader(nc, b.stream)
		b.notifyPeers = opts.Peers(b.onPeerWrite)
	}
	return b
}

// Start loads the bucket and returns when the view is complete. It retries for as long as ctx
// and LoadTimeout allow. It may be called only once.
func (b *Bucket[T]) Start(ctx context.Context) error {
	if err := b.opts.Validate(); err != nil {
		return fmt.Errorf("bucket %s: options: %w", b.name, err)
	}
	if !b.tasks.Start() {
		return fmt.Errorf("bucket %s was already started; create a new one", b.name)
	}
	js, err := jetstream.New(b.nc,
		jetstream.WithPublishAsyncMaxPending(2*b.opts.Window),
		jetstream.WithPublishAsyncTimeout(2*ackTimeout))
	if err != nil {
		return fmt.Errorf("bucket %s: %w", b.name, err)
	}
	b.js = js
	running := b.tasks.Context()
	changes := b.nc.StatusChanged(nats.CONNECTED)
	b.tasks.Go(func() { b.watchConnection(running, changes) }) // exits on Stop, like the goroutines below

	loading, cancel := context.WithTimeout(ctx, b.opts.LoadTimeout)
	defer cancel()
	w, t, err := b.loadUntil(loading)
	if err != nil {
		b.tasks.Stop()
		return fmt.Errorf("bucket %s: %w", b.name, err)
	}
	b.view.replace(t)
	b.setLoaded(w)
	b.tasks.Go(func() { b.run(running, w) })
	b.tasks.Go(func() { b.notify.run(running) })
	if b.leader != nil {
		b.stalls.Reset(time.Now())
		b.tasks.Go(func() { b.watchStalls(running) })
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.running = true
	return nil
}

// Stop ends the watch and the change notifications. It returns when every goroutine has exited,
// or with an error when ctx ends. It may be called twice, or without Start. Reads keep
// returning the last known data, and Ready returns an error.
func (b *Bucket[T]) Stop(ctx context.Context) error {
	b.mu.Lock()
	running := b.running
	b.mu.Unlock()
	if !running {
		return nil
	}
	b.tasks.Cancel()
	b.setBroken(errStopped)
	defer b.js.CleanupPublisher()
	if err := b.tasks.Wait(ctx); err != nil {
		return fmt.Errorf("bucket %s: %w", b.name, err)
	}
	return nil
}

var errStopped = errors.New("stopped")

func (b *Bucket[T]) setBroken(reason error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if errors.Is(b.watchErr, errStopped) {
		return
	}
	if b.watchErr == nil {
		b.brokenSince = time.Now()
	}
	b.watchErr = reason
}

// setLoaded records that the view holds the watch's initial data.
func (b *Bucket[T]) setLoaded(w *watch) {
	b.setBroken(nil)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.loadedReconnects = w.reconnects
	if b.reloaded != nil && b.stallCount == w.stallCount {
		close(b.reloaded)
		b.reloaded = nil
	}
}

// Ready returns nil while the view is following the bucket. Otherwise the error says why and
// since when, and reads return the last known data.
func (b *Bucket[T]) Ready() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.watchErr != nil:
		return fmt.Errorf("bucket %s has been out of date since %s: %w", b.name, b.brokenSince.UTC().Format(time.RFC3339), b.watchErr)
	case !b.nc.IsConnected():
		return fmt.Errorf("bucket %s is out of date: its connection is lost", b.name)
	case b.nc.Stats().Reconnects != b.loadedReconnects:
		return fmt.Errorf("bucket %s is out of date: it has not been reloaded since reconnecting", b.name)
	}
	return nil
}

// OnChange registers f for every change after the initial load. All listeners are called in
// order from one goroutine, after the view shows the change. Call it before Start.
func (b *Bucket[T]) OnChange(f func(key string)) { b.notify.listen(f) }

// Get returns the view's entry for the key. It never returns nil.
func (b *Bucket[T]) Get(key string) *Entry[T] { return b.view.get(key) }

// Page returns up to limit live values after the given key, in key order.
func (b *Bucket[T]) Page(after string, limit int) []T { return b.view.page(after, max(limit, 0)) }

// Read calls f with a consistent view of the entries and the index. f must not retain them or
// call the bucket's methods.
func (b *Bucket[T]) Read(f func(get func(key string) *Entry[T], index Index[T])) { b.view.read(f) }
