package bench

import (
	"sync/atomic"
	"time"
)

// tokenLatency is a histogram of the time from when a token was due until it arrived. A worker that
// falls behind its schedule therefore raises the latency, instead of hiding an overload.
type tokenLatency struct {
	runs, rate int
	first      int // earlier tokens are the warm-up
	start      atomic.Pointer[time.Time]
	counts     [60_000]atomic.Int64 // by millisecond; the last also counts everything later
}

// record counts the tokens of a run with the numbers from up to, but not including, to.
func (l *tokenLatency) record(run, from, to int) {
	elapsed := time.Since(*l.start.Load())
	for number := max(from, l.first); number < to; number++ {
		due := time.Duration(number*l.runs+run) * time.Second / time.Duration(l.rate*l.runs)
		l.counts[min(max(0, int((elapsed-due).Milliseconds())), len(l.counts)-1)].Add(1)
	}
}

// percentile rounds up to a millisecond.
func (l *tokenLatency) percentile(p int64) time.Duration {
	var total, seen int64
	for i := range l.counts {
		total += l.counts[i].Load()
	}
	i := 0
	for ; 100*seen < p*total; i++ {
		seen += l.counts[i].Load()
	}
	return time.Duration(i) * time.Millisecond
}

// late returns how many tokens have taken longer than limit.
func (l *tokenLatency) late(limit time.Duration) (tokens int64) {
	for i := int(limit.Milliseconds()); i < len(l.counts); i++ {
		tokens += l.counts[i].Load()
	}
	return tokens
}
