package runs

import (
	"context"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// commitQueue holds items until the writes that precede them are on disk. It is safe for concurrent use.
type commitQueue[T any] struct {
	commit func(context.Context) error
	// release gets the items of one commit, and its result. It must not keep the slice. It returns the
	// shortest time from the beginning of that commit to the next.
	release func(items []T, err error) (window time.Duration)
	wake    chan struct{}

	mu    sync.Mutex
	items []T
}

func newCommitQueue[T any](commit func(context.Context) error, release func([]T, error) time.Duration) *commitQueue[T] {
	return &commitQueue[T]{commit: commit, release: release, wake: make(chan struct{}, 1)}
}

// add does not block.
func (q *commitQueue[T]) add(items ...T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.items) == 0 {
		pause.Wake(q.wake)
	}
	q.items = append(q.items, items...)
}

// length does not count the items of the commit in progress.
func (q *commitQueue[T]) length() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items)
}

// run returns when ctx ends. It drops the items that still wait.
func (q *commitQueue[T]) run(ctx context.Context) {
	var taken []T
	for {
		select {
		case <-q.wake:
		case <-ctx.Done():
			return
		}
		q.mu.Lock()
		taken, q.items = q.items, taken[:0]
		q.mu.Unlock()
		if len(taken) == 0 {
			continue
		}
		startedAt := time.Now()
		window := q.release(taken, q.commit(ctx))
		clear(taken)
		if left := window - time.Since(startedAt); left > 0 {
			pause.For(ctx.Done(), left)
		}
	}
}
