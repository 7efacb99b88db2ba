package broadcaster

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// retry calls attempt until it succeeds or fails permanently, or until ctx ends. In the last case
// it returns the latest temporary error. An attempt that exceeds the timeout keeps waiting beside
// the next one, because a slow server might otherwise never reply in time.
func retry[T any](ctx context.Context, timeout time.Duration, backoff pause.Backoff, attempt func(context.Context) (T, error)) (T, error) {
	type result struct {
		number int
		value  T
		err    error
	}
	var attempts sync.WaitGroup
	defer attempts.Wait() // so that none is sent after the caller's next message
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	var lastErr error
	for number := 0; ; number++ {
		attempts.Go(func() {
			value, err := attempt(ctx)
			select {
			case results <- result{number, value, err}:
			case <-ctx.Done():
			}
		})
		delay := backoff.Next()
		for next := time.After(timeout + delay); next != nil; {
			select {
			case r := <-results:
				if r.err == nil || !retryable(r.err) {
					return r.value, r.err
				}
				if lastErr = r.err; r.number == number {
					next = time.After(delay)
				}
			case <-next:
				next = nil
			case <-ctx.Done():
				var zero T
				return zero, cmp.Or(lastErr, ctx.Err())
			}
		}
	}
}
