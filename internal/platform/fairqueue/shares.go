package fairqueue

import (
	"context"
	"math"
)

// Shares is a semaphore whose users take turns. None gets more than half of the slots, so that a slow one
// delays only itself. It is safe for concurrent use.
type Shares[K comparable] struct{ queue *Queue[K] }

// NewShares returns a semaphore with n slots.
func NewShares[K comparable](n int) Shares[K] {
	return Shares[K]{New[K](Limits{Slots: n, SlotsPerUser: max(n/2, 1), Requests: math.MaxInt, RequestsPerUser: math.MaxInt})}
}

// Limits returns the number of slots, in total and per user.
func (s Shares[K]) Limits() Limits { return s.queue.Limits() }

// Acquire waits for a slot until ctx ends. Call Release after success.
func (s Shares[K]) Acquire(ctx context.Context, u K) error {
	s.queue.Enter(u) // it has no limit
	err := s.queue.Acquire(ctx, u, nil)
	if err != nil {
		s.queue.Leave(u)
	}
	return err
}

// Release returns a slot.
func (s Shares[K]) Release(u K) {
	s.queue.Release(u, 0)
	s.queue.Leave(u)
}
