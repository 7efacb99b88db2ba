package kvcache

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/statuswire/statuswire/status"
)

// Edit calls decide with the view's entry, writes the result with compare-and-swap, and returns
// Next once it is on disk and in effect. A decision not to write is synced too, because
// it may be the retry of a write that is not on disk yet. decide may be called more than once.
// Its error is returned unchanged; other errors wrap ErrConflict or ErrUnavailable.
func (b *Bucket[T]) Edit(ctx context.Context, key string, decide func(*Entry[T]) (Decision[T], error)) (T, error) {
	var last Decision[T]
	needsSync := false
	next, err := b.edit(ctx, key, func(e *Entry[T]) (_ Decision[T], err error) {
		last, err = decide(e)
		// A repeated deletion fails with "not found", and must be synced too.
		deletedBefore := e.State == Absent && e.Revision > 0 && !last.KeepsAccess
		needsSync = !last.SkipSync && (err == nil || deletedBefore)
		return last, err
	})
	if needsSync && !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrConflict) {
		if failure := b.settle(ctx, []Decision[T]{last}, key); failure != nil {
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
	decisions := make([]Decision[T], len(keys))
	errs := b.editMany(ctx, keys, func(i int, e *Entry[T]) (_ Decision[T], err error) {
		decisions[i], err = decide(i, e)
		return decisions[i], err
	})
	settled := sync.OnceValue(func() error { return b.settle(ctx, decisions, keys...) })
	for i := range errs {
		if errs[i] == nil && !decisions[i].SkipSync {
			errs[i] = settled()
		}
	}
	return errs
}

// settle returns when the decisions about the keys are on disk and in effect.
func (b *Bucket[T]) settle(ctx context.Context, decisions []Decision[T], keys ...string) error {
	if !slices.ContainsFunc(decisions, func(d Decision[T]) bool { return !d.KeepsAccess }) {
		return b.sync(ctx, b.opts.Commit)
	}
	mayRemoveAccess := slices.ContainsFunc(decisions, func(d Decision[T]) bool { return d.Cutoff == "" })
	if err := b.sync(ctx, b.opts.Sync); err != nil || !mayRemoveAccess {
		return err
	}
	return b.Enforce(ctx, keys...)
}

func (b *Bucket[T]) sync(ctx context.Context, toDisk func(context.Context, string) error) error {
	if toDisk == nil {
		return nil
	}
	if err := toDisk(ctx, b.stream); err != nil {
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
