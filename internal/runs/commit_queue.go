package runs

import (
	"context"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// commitQueue holds items until the writes that precede them are on disk. It is safe for concurrent use.
type commitQueue[T any] struct {
	ctx    context.Context // when it ends, the items that still wait are dropped
	commit func(context.Context) error
	// release gets the items of one commit, and its result. It must not keep the slice. It returns the
	// shortest time from the beginning of that commit to the next.
	release func(items []T, err error) (window time.Duration)

	mu           sync.Mutex
	items, spare []T
	isRunning    bool
}

func newCommitQueue[T any](ctx context.Context, commit func(context.Context) error, release func([]T, error) time.Duration) *commitQueue[T] {
	return &commitQueue[T]{ctx: ctx, commit: commit, release: release}
}

// add does not block.
func (q *commitQueue[T]) add(items ...T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = append(q.items, items...)
	if !q.isRunning {
		q.isRunning = true
		go q.run()
	}
}

// length does not count the items of the commit in progress.
func (q *commitQueue[T]) length() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items)
}

// run returns when no item waits.
func (q *commitQueue[T]) run() {
	for taken := q.take(); taken != nil; taken = q.take() {
		startedAt := time.Now()
		window := q.release(taken, q.commit(q.ctx))
		clear(taken)
		if left := window - time.Since(startedAt); left > 0 {
			pause.For(q.ctx.Done(), left)
		}
	}
}

// take returns the waiting items, or nil. They are valid until the next call.
func (q *commitQueue[T]) take() []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.isRunning = len(q.items) > 0 && q.ctx.Err() == nil
	if !q.isRunning {
		return nil
	}
	taken := q.items
	q.items = q.spare[:0]
	q.spare = taken
	return taken
}
