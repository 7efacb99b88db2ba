package history

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// A server that was killed, or stands still, leaves unanswered what it was asked, and is
// asked for a moment longer: the others notice after up to two seconds. Any replica can
// answer a read, and reading twice changes nothing, so who hears nothing asks once more. An
// answer that is merely slow must not be asked for twice: that would make a busy machine
// busier. So it counts how long answers take of late.

const (
	// leastSilence is after how long at the earliest a read is repeated.
	minHedgeDelay = 700 * time.Millisecond
	// unusual is how many times as long as of late an answer takes that is not to come.
	hedgeLatencyFactor = 8
	// mostRepeats bounds how often one read is repeated. How many reads there are at a
	// time the pool bounds.
	maxHedges = 4
)

// pace is how long answers take of late. Safe for concurrent use.
type latencyAverage struct{ nanoseconds atomic.Int64 }

// note takes an answer into account, as an eighth.
func (p *latencyAverage) observe(took time.Duration) {
	for { // until no other answer is noted at the same time
		was := p.nanoseconds.Load()
		if p.nanoseconds.CompareAndSwap(was, was+(int64(took)-was)/8) {
			return
		}
	}
}

// silence is after how long no answer is to be expected any more.
func (p *latencyAverage) hedgeDelay() time.Duration {
	return max(minHedgeDelay, hedgeLatencyFactor*time.Duration(p.nanoseconds.Load()))
}

// result is what a read has brought.
type result[T any] struct {
	value T
	err   error
	took  time.Duration
}

// again reads by ask, which asks a server of nc's cluster, and repeats it beside when nothing
// comes. The first answer counts. A server alone is asked once: nobody else could answer.
func hedge[T any](ctx context.Context, p *latencyAverage, nc *nats.Conn, read func(context.Context) (T, error)) (T, error) {
	if nc.ConnectedClusterName() == "" {
		return read(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // those that are not needed end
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
			if repeats++; repeats <= maxHedges {
				go attempt()
			}
		}
	}
}
