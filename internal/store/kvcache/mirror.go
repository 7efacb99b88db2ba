package kvcache

import "context"

// Mirror is the part of a Bucket that a cluster needs to keep its nodes' access data current.
type Mirror interface {
	Revision() uint64
	CatchUp(ctx context.Context, revision uint64) error
	Refresh(ctx context.Context) error
}

// Revision returns the revision up to which the view lacks no change.
func (b *Bucket[T]) Revision() uint64 { return b.view.completeUpTo() }

// CatchUp returns when the view has every write up to revision, and the listeners have been called
// for them. If the watch is slow, or a restore has undone that revision, it is the same as Refresh.
func (b *Bucket[T]) CatchUp(ctx context.Context, revision uint64) error {
	if b.Revision() < revision {
		watching, cancel := context.WithTimeout(ctx, watchLagTimeout)
		defer cancel()
		if b.view.await(watching, revision) != nil {
			return b.Refresh(ctx)
		}
	}
	return b.awaitListeners(ctx)
}

// Refresh is like Confirm for all keys, but also waits for the listeners.
func (b *Bucket[T]) Refresh(ctx context.Context) error {
	if err := b.Confirm(ctx); err != nil {
		return err
	}
	return b.awaitListeners(ctx)
}

// awaitListeners returns when the listeners have been called for all that the view shows.
func (b *Bucket[T]) awaitListeners(ctx context.Context) error {
	b.applying.Lock()
	b.notify.announce(b.view.takeUnannounced()...)
	b.applying.Unlock()
	return b.notify.flush(ctx)
}
