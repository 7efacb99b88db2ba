package bench

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"
)

// RunCapacity searches for the number of concurrent answers that a server or a cluster delivers
// within a latency limit. The answers are written through the worker libraries, with their defaults.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunCapacity(ctx context.Context, opts CapacityOptions) (report CapacityReport, err error) {
	report.opts = opts
	if err := opts.Validate(); err != nil {
		return report, err
	}
	workers := []string{viaBufferedPart}
	if opts.NPM != "" {
		workers = append(workers, viaNPM)
	}
	first := map[string]int{} // by worker: more nodes on the same cores carry less, so their search begins lower
	for _, nodes := range opts.Nodes {
		for _, via := range workers {
			row, search := capacityRow{nodes: nodes, via: via}, opts
			search.First = cmp.Or(first[via], opts.First)
			if err := row.search(search, func(answers int) (capacityTrial, error) { return row.try(ctx, opts, answers) }); err != nil {
				return report, fmt.Errorf("%d nodes, %s: %w", nodes, via, err)
			}
			report.rows, first[via] = append(report.rows, row), row.carried.answers/2
		}
	}
	return report, nil
}

// try runs one trial on new servers. Workers and viewers are divided evenly among the nodes.
func (r capacityRow) try(ctx context.Context, opts CapacityOptions, answers int) (t capacityTrial, err error) {
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return t, err
	}
	defer e.close(&err)
	all := conversations(answers, func(i int) []string { return []string{userName(i / maxPerUser)} })
	nodes, err := e.startClusterWith(ctx, opts.Statuswire, r.nodes, limitsBlock(raisedLimits()), all)
	if err != nil {
		return t, err
	}
	// Each viewer uses the node after its worker's.
	var viewed []server
	for i := range nodes {
		viewed = append(viewed, nodes[(i+1)%len(nodes)])
	}
	warmUp := max(1, int(min(time.Second, opts.Duration).Seconds()*float64(opts.Rate)))
	count := warmUp + max(1, int(opts.Duration.Seconds()*float64(opts.Rate)))
	latency := &tokenLatency{runs: answers, rate: opts.Rate, first: warmUp}
	readers, err := e.startTextReaders(ctx, Row{Sockets: answers, Subjects: answers}, latency, viewed...)
	if err != nil {
		return t, err
	}
	load, npm := TokensOptions{NPM: opts.NPM, Runs: answers, Rate: opts.Rate, Duration: opts.Duration}, (*process)(nil)
	target := tokensTarget{readers: readers}
	if r.via == viaNPM {
		target.write, npm, err = e.startNPMWorker(ctx, nodes, load)
	} else {
		target.write, err = e.startGoWorker(ctx, nodes, load)
	}
	if err = cmp.Or(err, sleep(ctx, propagationDelay)); err != nil {
		return t, err
	}
	if err := t.measureCPU(nodes, npm, func() error {
		latency.start.Store(new(time.Now()))
		return target.deliver(ctx, load, count)
	}); err != nil {
		return t, err
	}
	t.answers, t.p50, t.p99 = answers, latency.percentile(50), latency.percentile(99)
	t.perMessage = float64(answers*count) / float64(readers.messages.Load())
	e.logf("%d nodes, %s: %+v", r.nodes, r.via, t)
	return t, nil
}

// measureCPU records the cores that the processes use during work. npm may be nil.
func (t *capacityTrial) measureCPU(nodes cluster, npm *process, work func() error) error {
	include := func(p *process, cores *float64) {
		inner := work
		work = func() error {
			used, err := p.measure(inner)
			*cores += used.cores()
			return err
		}
	}
	for _, s := range nodes[1:] {
		include(s.child, &t.servers)
	}
	if npm != nil {
		include(npm, &t.npm)
	}
	before := ownCPU()
	used, err := nodes[0].child.measure(work)
	t.others = max(0, used.others-(t.servers+t.npm)/float64(runtime.NumCPU())) + used.stolen
	t.servers += used.cores()
	t.own = float64(ownCPU()-before) / float64(used.wall)
	return err
}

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
