package history

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// Requests keep being routed to a killed or stalled server for up to two seconds, and get no
// reply. Reads are idempotent and any replica can serve them, so an unanswered read is sent
// again (hedged). Repeating a read that is merely slow would add load to a busy machine, so the
// delay adapts to recent latency.

const (
	// minHedgeDelay is the shortest wait before a read is repeated.
	minHedgeDelay = 700 * time.Millisecond
	// hedgeLatencyFactor is the multiple of the recent latency after which a reply counts as
	// lost.
	hedgeLatencyFactor = 8
	// maxHedges limits how often one read is repeated. The pool limits concurrent reads.
	maxHedges = 4
)

// latencyAverage is a moving average of reply latency. It is safe for concurrent use.
type latencyAverage struct{ nanoseconds atomic.Int64 }

// observe adds a sample with a weight of 1/8.
func (a *latencyAverage) observe(took time.Duration) {
	for {
		was := a.nanoseconds.Load()
		if a.nanoseconds.CompareAndSwap(was, was+(int64(took)-was)/8) {
			return
		}
	}
}

// hedgeDelay returns how long to wait for a reply before repeating the read.
func (a *latencyAverage) hedgeDelay() time.Duration {
	return max(minHedgeDelay, hedgeLatencyFactor*time.Duration(a.nanoseconds.Load()))
}

// result is the outcome of one attempt.
type result[T any] struct {
	value T
	err   error
	took  time.Duration
}

// hedge calls read, and calls it again concurrently whenever the hedge delay passes without a
// reply. It returns the first result. On a standalone server it calls read only once, because
// no other server could reply.
func hedge[T any](ctx context.Context, p *latencyAverage, nc *nats.Conn, read func(context.Context) (T, error)) (T, error) {
	if nc.ConnectedClusterName() == "" {
		return read(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // cancels the remaining attempts
	replies := make(chan result[T], 1+maxHedges)
	attempt := func() {
		start := time.Now()
		value, err := read(ctx)
		replies <- result[T]{value, err, time.Since(start)}
	}
	go attempt()
	repeat := time.NewTicker(p.hedgeDelay())
	defer repeat.Stop()
	for repeats := 0; ; {
		select {
		case r := <-replies:
			p.observe(r.took)
			return r.value, r.err
		case <-repeat.C:
			repeats++
			if repeats <= maxHedges {
				go attempt()
			}
		}
	}
}
