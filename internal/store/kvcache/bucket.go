package kvcache

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/fence"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/options"
)

// Bucket is a key-value bucket in memory. Safe for concurrent use.
type Bucket[T any] struct {
	nc          *nats.Conn
	name        string
	codec       Codec[T]
	opts        Options
	stream      string // of the bucket
	prefix      string // of the subjects of its keys
	js          jetstream.JetStream
	leader      *leaderReader // nil when nobody else writes to the bucket
	notifyPeers WriteFunc     // the others
	view        *view[T]
	notify      *notifier
	locks       stripedLock
	stalls      *fence.StallDetector
	tasks       lifecycle.Group

	mu               sync.Mutex              // guards the fields below
	running          bool                    // Start has succeeded
	resync           context.CancelCauseFunc // breaks the watch that is being followed
	pendingResync    error                   // why a watch is to be broken that is not followed yet
	watchErr         error                   // why the watch is broken, nil when it is not
	brokenSince      time.Time               // since when
	loadedReconnects uint64                  // reconnects that the connection had had when the view was loaded

	stallCount int           // of the process, so far
	reloaded   chan struct{} // closed when the view is loaded again after one; nil: it is current
}

// New returns the bucket of that name, which must exist and which nc may read and
// write. It starts nothing. The connection stays the caller's. newIndex makes what
// is kept beside the entries; nil: nothing is.
func New[T any](nc *nats.Conn, name string, codec Codec[T], newIndex func() Index[T], opts Options) *Bucket[T] {
	opts = options.Fill(opts, DefaultOptions())
	b := &Bucket[T]{
		nc: nc, name: name, codec: codec, opts: opts,
		stream:      "KV_" + name,
		prefix:      "$KV." + name + ".",
		view:        newView(codec, newIndex),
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

// Start loads the bucket and returns when the view is whole. It tries for as
// long as ctx and LoadTimeout allow. A bucket is started once.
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
	b.tasks.Go(func() { b.watchConnection(running, changes) }) // ends with running, as the two below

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

// Stop ends the watch and the notices. It returns when every goroutine has
// ended, or with ctx's error before. Stopping twice or without Start is fine.
// Look-ups go on to answer from what was last known; Ready says so.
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

// setLoaded says that the view has what the watch has begun with.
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

// Ready is nil while the view follows the bucket. Otherwise look-ups still
// answer what was last known, and the error says why and since when.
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

// OnChange has f called for every change that is seen after Start's load: in
// order, from one goroutine for all listeners. The view shows the change
// already. Call it before Start.
func (b *Bucket[T]) OnChange(f func(key string)) { b.notify.listen(f) }

// Get returns what the view holds under the key; never nil.
func (b *Bucket[T]) Get(key string) *Entry[T] { return b.view.get(key) }

// Page returns up to limit live values, by key, that come after the given key.
func (b *Bucket[T]) Page(after string, limit int) []T { return b.view.page(after, max(limit, 0)) }

// Read calls f with the entries and the index as they are now. f must not keep
// them, nor call anything of the bucket.
func (b *Bucket[T]) Read(f func(get func(key string) *Entry[T], index Index[T])) { b.view.read(f) }
