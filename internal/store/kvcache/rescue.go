package kvcache

import (
	"context"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// The folder of the streams can be removed while the server runs. The bucket is then
// made anew, empty, and what it held is in memory still. One that somebody has made
// anew by hand is as it is wanted: the difference is that nothing could be stored.

// loadOrRescue is loadUntil, but what the view has goes into a bucket that is new.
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
			continue       // it is not new any more
		}
		b.opts.Logger.Warn("bucket: cannot write the cached entries to the re-created bucket; retrying", "bucket", b.name, "error", err)
		if !backoff.Wait(ctx.Done()) {
			return nil, nil, err
		}
	}
}

// isNew is true for a bucket that nothing was ever written to, although the view has
// something of it: its sequences outlive deletions and purges.
func (b *Bucket[T]) isRecreated(w *watch) bool {
	return w.lastRevision == 0 && b.view.live() > 0 && b.checkStorage() != nil
}

// rescue writes the live entries of the view. One that another server has written
// meanwhile stays.
func (b *Bucket[T]) rescue(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, b.opts.LoadTimeout)
	defer cancel()
	entries := b.view.all()
	b.opts.Logger.Error("bucket: re-created empty; restoring its entries from memory", "bucket", b.name, "entries", len(entries))
	var pending []pendingWrite
	collect := func(f pendingWrite) error {
		_, err := awaitAck(ctx, f.ack)
		if err != nil && !isConflict(err) {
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
		ack, err := b.send(ctx, key, &Entry[T]{unknown: e.unknown}, Decision[T]{Write: true, Next: e.Value})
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

// all are the live entries of the view.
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
