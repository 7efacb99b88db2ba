package kvcache

import (
	"context"
	"errors"
	"sync"

	"github.com/statuswire/statuswire/status"
)

// Edit calls decide with the view's entry, writes the result with compare-and-swap, and returns
// Next once it is on disk and in effect. A decision not to write is synced too, because
// it may be the retry of a write that is not on disk yet. decide may be called more than once.
// Its error is returned unchanged; other errors wrap ErrConflict or ErrUnavailable.
func (b *Bucket[T]) Edit(ctx context.Context, key string, decide func(*Entry[T]) (Decision[T], error)) (T, error) {
	needed := false
	mayRemoveAccess := false
	next, err := b.edit(ctx, key, func(e *Entry[T]) (Decision[T], error) {
		decision, err := decide(e)
		// A repeated deletion fails with "not found", and must be synced too.
		deletedBefore := e.State == Absent && e.Revision > 0
		needed = !decision.SkipSync && (err == nil || deletedBefore)
		mayRemoveAccess = decision.Cutoff == ""
		return decision, err
	})
	if needed && !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrConflict) {
		failure := b.sync(ctx)
		if failure == nil && mayRemoveAccess {
			failure = b.Enforce(ctx, key)
		}
		if failure != nil {
			var none T
			return none, failure
		}
	}
	return next, err
}

// EditMany is like Edit for many keys, with pipelined writes and at most one sync. decide
// receives the index of its key. A repeated key is decided after its earlier write has
// completed. The error at i belongs to keys[i].
func (b *Bucket[T]) EditMany(ctx context.Context, keys []string, decide func(i int, e *Entry[T]) (Decision[T], error)) []error {
	skip := make([]bool, len(keys))
	mayRemoveAccess := false
	errs := b.editMany(ctx, keys, func(i int, e *Entry[T]) (Decision[T], error) {
		decision, err := decide(i, e)
		skip[i] = decision.SkipSync
		mayRemoveAccess = mayRemoveAccess || decision.Cutoff == ""
		return decision, err
	})
	synced := sync.OnceValue(func() error {
		if err := b.sync(ctx); err != nil || !mayRemoveAccess {
			return err
		}
		return b.Enforce(ctx, keys...)
	})
	for i := range errs {
		if errs[i] == nil && !skip[i] {
			errs[i] = synced()
		}
	}
	return errs
}

func (b *Bucket[T]) sync(ctx context.Context) error {
	if b.opts.Sync == nil {
		return nil
	}
	if err := b.opts.Sync(ctx, b.stream); err != nil {
		b.opts.Logger.Error("bucket: cannot sync a change to disk", "bucket", b.name, "error", err)
		return unavailable(status.ErrUnavailable.Withf("the change is in effect but could not be written to disk: try again"))
	}
	return nil
}

// Enforce returns when the keys' entries are in effect on every node. See Options.Enforce.
func (b *Bucket[T]) Enforce(ctx context.Context, keys ...string) error {
	var revision uint64
	for _, key := range keys {
		revision = max(revision, b.Get(key).Revision)
	}
	if err := b.opts.Enforce(ctx, revision); err != nil {
		return unavailable(status.ErrUnavailable.Withf("the change is stored but may not be in effect on every node (%v): try again", err))
	}
	return nil
}
