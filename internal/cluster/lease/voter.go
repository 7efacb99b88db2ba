package lease

import (
	"context"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// claim names one term of one node. A node's terms have increasing numbers.
type claim struct {
	Node string `json:"node"`
	Term int64  `json:"term"`
}

// voter promises the lease to one node at a time.
type voter struct {
	duration time.Duration
	released chan struct{}

	mu       sync.Mutex // guards the fields below
	promised claim
	until    time.Time
	// returned holds each node's last released term, because a request may be handled after the
	// release that followed it.
	returned map[string]int64
}

// newVoter makes no promise at first, because the previous process may have made one.
func newVoter(duration time.Duration, since time.Time) *voter {
	return &voter{duration: duration, released: make(chan struct{}, 1), until: since.Add(duration), returned: map[string]int64{}}
}

// promise reports whether the lease is now reserved for c.
func (v *voter) promise(c claim) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := time.Now()
	ownSuccessor := c.Node == v.promised.Node && c.Term >= v.promised.Term
	promisedToOther := now.Before(v.until) && !ownSuccessor
	if v.returned[c.Node] == c.Term || promisedToOther {
		return false
	}
	v.promised = c
	v.until = now.Add(v.duration)
	return true
}

func (v *voter) release(c claim) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.returned[c.Node] = c.Term
	if v.promised == c {
		v.until = time.Time{}
		pause.Wake(v.released)
	}
}

// awaitFree waits until no promise applies. It returns false if ctx ends first.
func (v *voter) awaitFree(ctx context.Context) bool {
	for ctx.Err() == nil {
		v.mu.Lock()
		left := time.Until(v.until)
		v.mu.Unlock()
		if left <= 0 {
			return true
		}
		select {
		case <-time.After(left):
		case <-v.released:
		case <-ctx.Done():
		}
	}
	return false
}
