package webhooks

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxRequests limits the concurrent requests of one node to one receiver.
	maxRequests = 16
	// maxRetries limits the retries among them, so that a first try rarely has to displace one.
	maxRetries = maxRequests / 2
	// minRetrySpacing limits how often retries come back only to be postponed again.
	minRetrySpacing = 2 * time.Millisecond
)

// slots shares a receiver's requests between first tries and retries. A first try waits only for
// other first tries. One goroutine takes the slots, and any may release them.
type slots struct {
	all, first chan struct{} // semaphores

	// These count the latest requests in a row for which the receiver was unavailable.
	unavailableFirst, unavailableRetries atomic.Int64

	// Only the goroutine that takes the slots uses these.
	retriedAt   time.Time // when the last retry began
	postponedTo time.Time // when the last postponed retry is due

	mu      sync.Mutex // guards retries
	retries []*slot    // oldest first
}

// slot is the right to make one request.
type slot struct {
	ctx         context.Context // ends if the slot is displaced
	cancel      context.CancelFunc
	isRetry     bool
	unavailable *atomic.Int64 // the count for its kind
}

func newSlots() *slots {
	return &slots{all: make(chan struct{}, maxRequests), first: make(chan struct{}, maxRequests)}
}

// awaitRoom returns how many first tries can begin, once that is any, or 0 if ctx ends.
func (s *slots) awaitRoom(ctx context.Context) int {
	select {
	case s.first <- struct{}{}:
		<-s.first
		return cap(s.first) - len(s.first)
	case <-ctx.Done():
		return 0
	}
}

// takeFirst returns a slot for a first try, for which awaitRoom has found room. If none is free, it
// aborts the oldest retry.
func (s *slots) takeFirst(ctx context.Context) *slot {
	s.first <- struct{}{}
	s.mu.Lock()
	if len(s.all) == cap(s.all) && len(s.retries) > 0 {
		s.retries[0].cancel()
	}
	s.mu.Unlock()
	s.all <- struct{}{}
	taken := &slot{unavailable: &s.unavailableFirst}
	taken.ctx, taken.cancel = context.WithCancel(ctx)
	return taken
}

// takeRetry returns a slot that none of the waiting first tries needs, or nil.
func (s *slots) takeRetry(ctx context.Context, waiting uint64) *slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.retries) == maxRetries || uint64(len(s.all))+waiting >= maxRequests {
		return nil
	}
	s.all <- struct{}{}
	taken := &slot{isRetry: true, unavailable: &s.unavailableRetries}
	taken.ctx, taken.cancel = context.WithCancel(ctx)
	s.retries = append(s.retries, taken)
	s.retriedAt = time.Now()
	return taken
}

func (s *slots) release(taken *slot) {
	taken.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	<-s.all
	if taken.isRetry {
		s.retries = slices.DeleteFunc(s.retries, func(other *slot) bool { return other == taken })
	} else {
		<-s.first
	}
}

// markAvailable records a reply that shows that the receiver is up.
func (s *slots) markAvailable() {
	s.unavailableFirst.Store(0)
	s.unavailableRetries.Store(0)
}

// postpone returns the delay for a retry that got no slot, at most longest. It spaces such retries
// by the time since the last one began, so that they return about as fast as slots become free.
func (s *slots) postpone(longest time.Duration) time.Duration {
	now := time.Now()
	spacing := min(max(now.Sub(s.retriedAt), minRetrySpacing), longest)
	delay := max(s.postponedTo.Sub(now), 0) + spacing
	if delay >= longest {
		return longest
	}
	s.postponedTo = now.Add(delay)
	return delay
}
