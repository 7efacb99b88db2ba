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
	leastSilence = 700 * time.Millisecond
	// unusual is how many times as long as of late an answer takes that is not to come.
	unusual = 8
	// mostRepeats bounds how often one read is repeated. How many reads there are at a
	// time the pool bounds.
	mostRepeats = 4
)

// pace is how long answers take of late. Safe for concurrent use.
type pace struct{ nanoseconds atomic.Int64 }

// note takes an answer into account, as an eighth.
func (p *pace) note(took time.Duration) {
	for { // until no other answer is noted at the same time
		was := p.nanoseconds.Load()
		if p.nanoseconds.CompareAndSwap(was, was+(int64(took)-was)/8) {
			return
		}
	}
}

// silence is after how long no answer is to be expected any more.
func (p *pace) silence() time.Duration {
	return max(leastSilence, unusual*time.Duration(p.nanoseconds.Load()))
}

// result is what a read has brought.
type result[T any] struct {
	value T
	err   error
	took  time.Duration
}

// again reads by ask, which asks a server of nc's cluster, and repeats it beside when nothing
// comes. The first answer counts. A server alone is asked once: nobody else could answer.
func again[T any](ctx context.Context, p *pace, nc *nats.Conn, ask func(context.Context) (T, error)) (T, error) {
	if nc.ConnectedClusterName() == "" {
		return ask(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // those that are not needed end
	answers := make(chan result[T], 1+mostRepeats)
	begin := func() {
		begun := time.Now()
		value, err := ask(ctx)
		answers <- result[T]{value, err, time.Since(begun)}
	}
	go begin()
	repeat := time.NewTicker(p.silence())
	defer repeat.Stop()
	for repeats := 0; ; {
		select {
		case r := <-answers:
			p.note(r.took)
			return r.value, r.err
		case <-repeat.C:
			if repeats++; repeats <= mostRepeats {
				go begin()
			}
		}
	}
}
