package history

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
)

func TestCoalescerBatchesQueriesDuringRequest(t *testing.T) {
	errBad := errors.New("bad query")
	for _, c := range []struct {
		name     string
		bad      int // the query that makes a request fail
		requests int
	}{
		{"all succeed", -1, 2},
		{"one query fails and the others are repeated", 3, 2 + 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				requests, release := 0, make(chan struct{})
				shared := newCoalescer(func(_ context.Context, queries []int) ([]int, error) {
					mu.Lock()
					requests++
					mu.Unlock()
					<-release
					if slices.Contains(queries, c.bad) {
						return nil, errBad
					}
					return queries, nil
				})
				var callers sync.WaitGroup
				for q := range 6 {
					callers.Go(func() {
						answer, err := shared.do(t.Context(), q)
						if (q == c.bad) != errors.Is(err, errBad) || err == nil && !slices.Contains(answer, q) {
							t.Errorf("query %d: %v, %v", q, answer, err)
						}
					})
					synctest.Wait()
				}
				close(release)
				callers.Wait()
				if requests != c.requests {
					t.Errorf("%d requests, want %d", requests, c.requests)
				}
			})
		})
	}
}

func TestCoalescerIsolatesCanceledCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		shared := newCoalescer(func(_ context.Context, queries []int) ([]int, error) {
			<-release
			return queries, nil
		})
		cancelable, cancel := context.WithCancel(t.Context())
		errs := make([]error, 3)
		for q, ctx := range []context.Context{t.Context(), cancelable, t.Context()} {
			go func() { _, errs[q] = shared.do(ctx, q) }()
			synctest.Wait()
		}
		cancel()
		synctest.Wait()
		close(release)
		synctest.Wait()
		if errs[0] != nil || errs[2] != nil {
			t.Errorf("errors: %v", errs)
		}
	})
}
