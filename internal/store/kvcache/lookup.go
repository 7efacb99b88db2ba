package kvcache

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/leader"
)

// A cluster node sees other nodes' writes after a short delay. A key that is missing from its
// view may therefore exist, and only the bucket's leader knows for sure.

// watchLagTimeout is how long the watch may take to show another node's write.
const watchLagTimeout = 300 * time.Millisecond

// Lookup returns the key's current entry, whichever node wrote it. It costs a round trip, so
// try Get first. Without Options.Peers it is the same as Get. The error wraps ErrUnavailable.
func (b *Bucket[T]) Lookup(ctx context.Context, key string) (*Entry[T], error) {
	if b.leader == nil || b.codec.ValidateKey(key) != nil {
		return b.Get(key), nil
	}
	ctx, cancel := context.WithTimeout(ctx, visibilityTimeout)
	defer cancel()
	return b.fetchEntry(ctx, key, b.leader.lookup)
}

// latest is Lookup for writers. It bypasses the rate limit, and waits for a leader to be
// elected.
func (b *Bucket[T]) latest(ctx context.Context, key string) (*Entry[T], error) {
	if b.leader == nil {
		return b.Get(key), nil
	}
	return b.fetchEntry(ctx, key, b.leader.last)
}

// fetchEntry reads the key from the leader and updates the view.
func (b *Bucket[T]) fetchEntry(ctx context.Context, key string, fetch func(ctx context.Context, subject string) (leader.Message, error)) (*Entry[T], error) {
	m, err := fetch(ctx, b.prefix+key)
	if err != nil {
		return nil, unavailable(fmt.Errorf("read from the leader of bucket %s: %w", b.name, err))
	}
	if err := b.applyFetched(key, m); err != nil {
		return nil, unavailable(err)
	}
	return b.Get(key), nil
}

// applyFetched updates the view with a message from the leader, unless the view is newer.
func (b *Bucket[T]) applyFetched(key string, m leader.Message) error {
	if m.Sequence <= b.Get(key).Revision {
		return nil
	}
	var header nats.Header
	if len(m.Header) > 0 {
		var err error
		if header, err = nats.DecodeHeadersMsg(m.Header); err != nil {
			return err
		}
	}
	e, err := b.codec.decodeEntry(key, header, m.Data, m.Sequence)
	if err != nil {
		b.opts.Logger.Error("bucket: cannot decode an entry; treating it as unknown", "bucket", b.name, "revision", m.Sequence, "error", err)
	}
	if e != nil { // nil: the key is invalid
		b.view.setAhead(key, e)
	}
	return nil
}

// isCurrent reports whether the view shows all earlier writes from all nodes.
func (b *Bucket[T]) isCurrent(ctx context.Context) bool {
	if b.leader == nil {
		return true
	}
	m, err := b.leader.last(ctx, b.prefix+">")
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, watchLagTimeout)
	defer cancel()
	return b.view.await(ctx, m.Sequence) == nil
}

// afterWrite announces a write to the other nodes, and waits until the view shows it.
func (b *Bucket[T]) afterWrite(ctx context.Context, key string, revision uint64) error {
	if b.leader == nil {
		return b.awaitVisible(ctx, revision)
	}
	b.notifyPeers(key, revision)
	if !b.awaitOrFetch(ctx, key, revision) {
		return b.awaitVisible(ctx, revision)
	}
	if b.view.revision() < revision {
		b.onPeerWrite(key, revision) // the watch may be broken
	}
	return nil
}

// onPeerWrite handles another node's announcement of a write. Normally the watch shows the
// write promptly. If the watch's server has stopped, replacing the watch can take a while, and
// a revocation must not wait for that.
func (b *Bucket[T]) onPeerWrite(key string, revision uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.running {
		return
	}
	b.awaited.Add(1)
	b.tasks.Go(func() { // exits on Stop or timeout
		defer b.awaited.Add(-1)
		ctx, cancel := context.WithTimeout(b.tasks.Context(), visibilityTimeout)
		defer cancel()
		b.awaitOrFetch(ctx, key, revision)
		if b.view.await(ctx, revision) != nil && b.tasks.Context().Err() == nil {
			b.breakWatch(errBehind)
		}
	})
}

// IsCutOff returns the result of Options.IsCutOff.
func (b *Bucket[T]) IsCutOff() bool { return b.opts.IsCutOff() }

// AwaitsWrite reports whether the view may lack a write that a node has announced.
func (b *Bucket[T]) AwaitsWrite() bool { return b.awaited.Load() > 0 }

// awaitOrFetch waits for the watch to show a write, and otherwise fetches the key from the
// leader. It reports whether the view now shows the write.
func (b *Bucket[T]) awaitOrFetch(ctx context.Context, key string, revision uint64) bool {
	shortCtx, cancel := context.WithTimeout(ctx, watchLagTimeout)
	defer cancel()
	if b.view.await(shortCtx, revision) == nil {
		return true
	}
	if e, err := b.Lookup(ctx, key); err != nil || e.Revision < revision {
		return false
	}
	b.notify.announce(key)
	return true
}
