package kvcache

import (
	"context"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// If the store directory is removed while the server runs, the bucket is re-created empty, and
// its contents survive only in memory. A bucket that an operator re-created on purpose must
// stay empty. The two cases differ in that storage is failing in the first.

// loadOrRescue is like loadUntil, but first refills a re-created bucket from the view.
func (b *Bucket[T]) loadOrRescue(ctx context.Context) (*watch, *table[T], error) {
	backoff := pause.Backoff{First: initialRetryDelay, Max: maxRetryDelay}
	for {
		w, t, err := b.loadUntil(ctx)
		if err != nil || !b.isRecreated(w) {
			return w, t, err
		}
		b.closeWatch(w)
		err = b.rescue(ctx)
		if err == nil {
			backoff.Next() // a successful attempt also lengthens the next delay
			continue       // load the refilled bucket
		}
		b.opts.Logger.Warn("bucket: cannot write the cached entries to the re-created bucket; retrying", "bucket", b.name, "error", err)
		if !backoff.Wait(ctx.Done()) {
			return nil, nil, err
		}
	}
}

// isRecreated reports whether the bucket has never been written to although the view has
// entries, while storage is failing. Deletions and purges do not reset a bucket's sequence.
func (b *Bucket[T]) isRecreated(w *watch) bool {
	return w.lastRevision == 0 && b.view.live() > 0 && b.checkStorage() != nil
}

// rescue writes the view's live entries to the bucket. Entries that another node has written in
// the meantime are kept.
func (b *Bucket[T]) rescue(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, b.opts.LoadTimeout)
	defer cancel()
	entries := b.view.all()
	b.opts.Logger.Error("bucket: re-created empty; restoring its entries from memory", "bucket", b.name, "entries", len(entries))
	var pending []pendingWrite
	collect := func(f pendingWrite) error {
		_, err := awaitAck(ctx, f.ack)
		if err != nil && !IsConflict(err) {
			return err
		}
		return nil
	}
	for key, e := range entries {
		if len(pending) >= b.opts.Window {
			if err := collect(pending[0]); err != nil {
				return err
			}
			pending = pending[1:]
		}
		ack, err := b.send(ctx, key, &Entry[T]{Generation: e.Generation, Cutoff: e.Cutoff, unknown: e.unknown}, Decision[T]{Write: true, Next: e.Value})
		if err != nil {
			return err
		}
		pending = append(pending, pendingWrite{ack: ack})
	}
	for _, f := range pending {
		if err := collect(f); err != nil {
			return err
		}
	}
	return nil
}

// all returns the live entries of the view.
func (v *view[T]) all() map[string]*Entry[T] {
	v.mu.RLock()
	defer v.mu.RUnlock()
	values := make(map[string]*Entry[T], v.table.live)
	for key, e := range v.table.entries {
		if e.State == Live {
			values[key] = e
		}
	}
	return values
}
