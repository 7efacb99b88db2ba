package kvcache

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
)

// A server of a cluster sees what others have written a moment later. What it is asked
// for and does not have may be there: the leader of the bucket knows.

// late is how long the watch may take to show what another server has written.
const watchLagTimeout = 300 * time.Millisecond

// Look returns what is under the key now, on whatever server it was written. That costs a
// round trip, so ask Get first. Without Options.Others it is Get. The error wraps
// ErrUnavailable.
func (b *Bucket[T]) Lookup(ctx context.Context, key string) (*Entry[T], error) {
	if b.leader == nil || b.codec.ValidateKey(key) != nil {
		return b.Get(key), nil
	}
	ctx, cancel := context.WithTimeout(ctx, visibilityTimeout)
	defer cancel()
	return b.fetchEntry(ctx, key, b.leader.lookup)
}

// latest is Look for who changes something: it waits for no stranger, and until somebody
// leads.
func (b *Bucket[T]) latest(ctx context.Context, key string) (*Entry[T], error) {
	if b.leader == nil {
		return b.Get(key), nil
	}
	return b.fetchEntry(ctx, key, b.leader.last)
}

// learn asks for what is under the key, and has the view show it.
func (b *Bucket[T]) fetchEntry(ctx context.Context, key string, fetch func(ctx context.Context, subject string) (storedMessage, error)) (*Entry[T], error) {
	m, err := fetch(ctx, b.prefix+key)
	if err != nil {
		return nil, unavailable(fmt.Errorf("read from the leader of bucket %s: %w", b.name, err))
	}
	if m.Sequence > b.Get(key).Revision {
		var header nats.Header
		if len(m.Header) > 0 {
			if header, err = nats.DecodeHeadersMsg(m.Header); err != nil {
				return nil, unavailable(err)
			}
		}
		e, err := b.codec.decodeEntry(key, header, m.Data, m.Sequence)
		if err != nil {
			b.opts.Logger.Error("bucket: cannot decode an entry; treating it as unknown", "bucket", b.name, "revision", m.Sequence, "error", err)
		}
		b.view.setAhead(key, e)
	}
	return b.Get(key), nil
}

// isCurrent is true when the view shows all that was written before, on whatever server.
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

// written tells the others what is stored under the key, and waits until the view shows it.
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

// heard hears that another server has written. The watch shows it in a moment, or is broken:
// the server that it was on has ended, and it may take a while until there is another one.
// Access that somebody has lost must not wait for that.
func (b *Bucket[T]) onPeerWrite(key string, revision uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.running {
		return
	}
	b.tasks.Go(func() { // ends with Stop, or soon
		ctx, cancel := context.WithTimeout(b.tasks.Context(), visibilityTimeout)
		defer cancel()
		b.awaitOrFetch(ctx, key, revision)
		if b.view.await(ctx, revision) != nil && b.tasks.Context().Err() == nil {
			b.breakWatch(errBehind)
		}
	})
}

// expect is true when the view shows what was written under the key: by the watch, or else
// because the leader was asked.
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
