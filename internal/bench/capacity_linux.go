package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/runop"
)

// withLiveText is Statuswire, with viewers that have this query.
const withLiveText = "text=live"

// mergeIntervals has Centrifugo's workers, which get the libraries' shortest and longest interval.
var mergeIntervals = map[string]time.Duration{
	fmt.Sprint(viaMergedBatches, ", ", runop.QuietInterval): runop.QuietInterval,
	fmt.Sprint(viaMergedBatches, ", ", runop.BusyInterval):  runop.BusyInterval,
}

// RunCapacity searches for the number of concurrent answers that a server or a cluster delivers
// within a latency limit. The answers are written through the worker libraries, with their defaults.
func RunCapacity(ctx context.Context, opts CapacityOptions) (report CapacityReport, err error) {
	report.opts = opts
	if err := opts.Validate(); err != nil {
		return report, err
	}
	workers := []string{viaBufferedPart}
	if opts.NPM != "" {
		workers = append(workers, viaNPM)
	}
	if opts.Before != "" {
		if err := report.measure(ctx, Before, 1, viaBufferedPart); err != nil {
			return report, fmt.Errorf("%s: %w", Before, err)
		}
	}
	for _, nodes := range opts.Nodes {
		if err := report.measure(ctx, Statuswire, nodes, workers...); err != nil {
			return report, fmt.Errorf("%d nodes: %w", nodes, err)
		}
	}
	if opts.LiveText {
		if err := report.measure(ctx, withLiveText, 1, viaBufferedPart); err != nil {
			return report, fmt.Errorf("%s: %w", withLiveText, err)
		}
	}
	if opts.Centrifugo == "" {
		return report, nil
	}
	for _, name := range withRedis([]string{Centrifugo}, opts.Redis) {
		if err := report.measure(ctx, name, 1, slices.Sorted(maps.Keys(mergeIntervals))...); err != nil {
			return report, fmt.Errorf("%s: %w", name, err)
		}
	}
	return report, nil
}

// measure adds a row for each worker.
func (r *CapacityReport) measure(ctx context.Context, name string, nodes int, workers ...string) error {
	for _, via := range workers {
		if !strings.Contains(name+" "+via, r.opts.Only) {
			continue
		}
		t := &capacityTarget{capacityRow: capacityRow{server: name, nodes: nodes, via: via}, opts: r.opts}
		// More nodes on the same cores carry less, so their search begins lower.
		if i := slices.IndexFunc(r.rows, func(row capacityRow) bool { return row.server == name && row.via == via && row.nodes < nodes }); i >= 0 {
			t.opts.First = max(1, r.rows[i].carried.answers/2)
		}
		if err := t.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", via, err)
		}
		r.rows = append(r.rows, t.capacityRow)
	}
	return nil
}

// capacityTarget is a row with its current servers.
type capacityTarget struct {
	capacityRow
	opts       CapacityOptions
	servers    []server
	statuswire cluster // the same servers; nil for Centrifugo
	trials     int
}

// run gives each confirming trial new servers, so that its memory does not include that of earlier trials.
func (c *capacityTarget) run(ctx context.Context) error {
	err := c.withFullServers(ctx, func() error {
		return c.search(c.opts, func(answers int) (capacityTrial, error) { return c.try(ctx, answers, c.opts.Duration) })
	})
	if err != nil {
		return err
	}
	return c.confirm(c.opts, func(answers int) (trial capacityTrial, err error) {
		err = c.withFullServers(ctx, func() (err error) {
			trial, err = c.try(ctx, answers, c.opts.Confirm)
			return err
		})
		return trial, err
	})
}

// withFullServers starts the servers and fills their store, for the duration of work.
func (c *capacityTarget) withFullServers(ctx context.Context, work func() error) (err error) {
	e, err := newEnv(c.opts.Validate, c.opts.Log)
	if err != nil {
		return err
	}
	defer e.close(&err)
	if err := c.start(ctx, e); err != nil {
		return err
	}
	if err := fillSubjects(ctx, c.servers[0], c.opts.Full, fullSubject); err != nil {
		return err
	}
	return work()
}

func (c *capacityTarget) start(ctx context.Context, e *env) (err error) {
	n := max(c.opts.Max, c.opts.Full)
	binary := map[string]string{Statuswire: c.opts.Statuswire, withLiveText: c.opts.Statuswire, Before: c.opts.Before}[c.server]
	if binary == "" {
		s, err := e.startCentrifugo(c.server, Options{Row: Row{Sockets: n, Subjects: n, Rate: batchRate}, Centrifugo: c.opts.Centrifugo, Redis: c.opts.Redis})
		c.servers = []server{s}
		return err
	}
	all := conversations(n, func(i int) []string { return []string{userName(i / maxPerUser)} })
	c.statuswire, err = e.startClusterWith(ctx, binary, c.nodes, limitsBlock(raisedLimits()), all)
	c.servers = nil
	for _, s := range c.statuswire {
		c.servers = append(c.servers, s)
	}
	return err
}

// try runs one trial. Workers and viewers are divided evenly among the nodes.
func (c *capacityTarget) try(ctx context.Context, answers int, duration time.Duration) (t capacityTrial, err error) {
	opts := c.opts
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return t, err
	}
	defer e.close(&err)
	warmUp := max(1, int(min(time.Second, duration).Seconds()*float64(opts.Rate)))
	measured := max(1, int(duration.Seconds()*float64(opts.Rate)))
	latency := &tokenLatency{runs: answers, rate: opts.Rate, first: warmUp}
	viewed := slices.Concat(c.servers[1:], c.servers[:1]) // each viewer uses the node after its worker's
	query := map[string]string{withLiveText: "/?" + withLiveText}[c.server]
	readers, err := e.startTextReaders(ctx, Row{Sockets: answers, Subjects: answers}, query, latency, viewed...)
	if err != nil {
		return t, err
	}
	c.trials++
	load := TokensOptions{NPM: opts.NPM, Runs: answers, Rate: opts.Rate, Duration: duration}
	run := fmt.Sprint("trial", c.trials)
	npm := (*process)(nil)
	target := tokensTarget{readers: readers}
	switch c.via {
	case viaNPM:
		target.write, npm, err = e.startNPMWorker(ctx, c.statuswire, run, load)
	case viaBufferedPart:
		target.write, err = e.startGoWorker(ctx, c.statuswire, run, load)
	default:
		target.write = e.startMergingWorker(ctx, c.servers[0].(*batchPublisher), load, mergeIntervals[c.via])
	}
	if err = cmp.Or(err, sleep(ctx, propagationDelay)); err != nil {
		return t, err
	}
	trialCtx, end := context.WithCancelCause(ctx)
	defer end(nil)
	go func() { // ends a long trial that can no longer meet the limit
		for duration > opts.Duration && pause.For(trialCtx.Done(), time.Second) {
			if latency.late(opts.P99) > int64(answers*measured/100) {
				end(errTooSlow)
			}
		}
	}()
	err = t.measureCPU(c.servers, npm, func() error {
		latency.start.Store(new(time.Now()))
		return target.deliver(trialCtx, load, warmUp+measured)
	})
	if errors.Is(context.Cause(trialCtx), errTooSlow) {
		t = capacityTrial{} // only its latency is known
		err = readers.clients.failure.Err()
	} else {
		t.perMessage = float64(answers*(warmUp+measured)) / float64(readers.messages.Load())
	}
	if err != nil {
		return t, err
	}
	if t.memory, err = largestMemory(c.servers); err != nil {
		return t, err
	}
	t.answers = answers
	t.p50 = latency.percentile(50)
	t.p99 = latency.percentile(99)
	e.logf("%s, %d nodes, %s, %v: %+v", c.server, c.nodes, c.via, time.Since(*latency.start.Load()).Round(time.Second), t)
	e.stop()
	return t, c.endRuns(ctx, run, answers)
}

// largestMemory returns the resident bytes of the largest node, with those of its Redis.
func largestMemory(nodes []server) (largest int, err error) {
	for _, node := range nodes {
		sum := 0
		for p := node.process(); p != nil; p = p.backend {
			bytes, err := p.rss()
			if err != nil {
				return 0, err
			}
			sum += bytes
		}
		largest = max(largest, sum)
	}
	return largest, nil
}

// endRuns keeps a trial's late text and timeouts out of the next trial. Completing them would need a count of the text.
func (c *capacityTarget) endRuns(ctx context.Context, run string, answers int) error {
	if c.statuswire == nil {
		return nil
	}
	return loadtest.ForEach(ctx, answers, setUpWorkers, func(ctx context.Context, i int) error {
		return untilAccepted(ctx, requestTimeout, func(ctx context.Context) error {
			return c.statuswire[0].requestOnRun(ctx, i, run, `"op":"end","state":"cancelled"`)
		})
	})
}

// measureCPU records the cores that the processes use during work. npm may be nil.
func (t *capacityTrial) measureCPU(nodes []server, npm *process, work func() error) error {
	include := func(p *process, cores *float64) {
		inner := work
		work = func() error {
			used, err := p.measure(inner)
			*cores += used.cores()
			return err
		}
	}
	for _, s := range nodes[1:] {
		include(s.process(), &t.servers)
	}
	if npm != nil {
		include(npm, &t.npm)
	}
	before := ownCPU()
	used, err := nodes[0].process().measure(work)
	t.others = max(0, used.others-(t.servers+t.npm)/float64(runtime.NumCPU())) + used.stolen
	t.servers += used.cores()
	t.own = float64(ownCPU()-before) / float64(used.wall)
	return err
}
