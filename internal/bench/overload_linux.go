package bench

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
)

const (
	// Conversation 0 stays quiet, with quietRate statuses per second.
	quietRate = 20
	// offerInterval is how often the NATS publishers send what is due. With a write for every few
	// statuses, the load generator would take a quarter of the machine from the server.
	offerInterval = 4 * time.Millisecond
	// drainTimeout is how long a server may take to catch up after the load.
	drainTimeout = 8 * time.Second
)

// RunOverload offers each server more statuses than it may be able to take, and measures what it
// delivers. It fails if a status is delivered twice or out of order.
func RunOverload(ctx context.Context, opts OverloadOptions) (report OverloadReport, err error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	names := opts.servers()
	results := make([][]OverloadPoint, len(opts.Rates)*len(names))
	for round := range opts.Rounds { // the outer loop, because a machine's speed changes over minutes
		for i := range results {
			name := names[i%len(names)]
			if round > 0 && name != Statuswire {
				continue
			}
			opts.Row.Rate = opts.Rates[i/len(names)]
			point, err := measureOverload(ctx, name, opts)
			if err != nil {
				return nil, fmt.Errorf("%s, %d msg/s: %w", name, opts.Row.Rate, err)
			}
			results[i] = append(results[i], point)
		}
	}
	for _, rounds := range results {
		slices.SortFunc(rounds, func(a, b OverloadPoint) int { return cmp.Compare(a.Delivered, b.Delivered) })
		report = append(report, rounds[len(rounds)/2])
	}
	return report, nil
}

// flood is the load on one server.
type flood struct {
	*target
	// heavy and quiet are nil for Centrifugo, whose publisher waits for each batch.
	heavy, quiet   *publisherGroup
	quietLatencies []time.Duration // guarded by the sockets' lock
}

func measureOverload(ctx context.Context, name string, opts OverloadOptions) (p OverloadPoint, err error) {
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return p, err
	}
	defer e.close(&err)
	f, err := e.startFlood(ctx, name, opts)
	if err != nil {
		return p, err
	}
	// The warm-up is light, so that the measurement includes the start of the overload.
	if err := cmp.Or(f.offer(ctx, max(1, min(opts.Row.Rate, 5000/f.row.socketsPerSubject())), opts.WarmUp), f.drain(ctx)); err != nil {
		return p, err
	}
	_, _, _ = f.sockets.takeResults()
	p = OverloadPoint{Server: name, Offered: float64(opts.Row.Rate)}
	p.Memory, err = f.server.process().peakRSS(func() error { return f.measure(ctx, opts.Duration, &p) })
	return p, err
}

func (e *env) startFlood(ctx context.Context, name string, opts OverloadOptions) (*flood, error) {
	s, err := e.startServer(ctx, name, opts.Options)
	if err != nil {
		return nil, err
	}
	f := &flood{target: newTarget(name, s, opts.Row)}
	if s, ok := s.(streamServer); ok {
		if f.heavy, err = e.newPublisherGroup(s, opts.Publishers, opts.Row.Subjects); err != nil {
			return nil, err
		}
		if f.quiet, err = e.newPublisherGroup(s, 1, 1); err != nil {
			return nil, err
		}
		f.server = f.heavy
		f.heavy.noReply = opts.NoReply
		f.heavy.window = int64(opts.Window * opts.Publishers)
	}
	if err := f.openSockets(ctx, e); err != nil {
		return nil, err
	}
	f.sockets.mu.Lock()
	defer f.sockets.mu.Unlock()
	f.sockets.allowGaps = true
	f.sockets.observe = func(number int, latency time.Duration) {
		if number%f.row.Subjects == 0 {
			f.quietLatencies = append(f.quietLatencies, latency)
		}
	}
	return f, nil
}

func (f *flood) measure(ctx context.Context, duration time.Duration, p *OverloadPoint) error {
	sent := f.sent
	delivered := f.delivered()
	start := time.Now()
	var quiet errgroup.Group
	if f.quiet != nil {
		quiet.Go(func() error {
			return loadtest.Schedule{Count: int(quietRate * duration.Seconds()), Rate: quietRate}.Run(ctx, func(i int, _ time.Time) error {
				return f.quiet.publish(i*f.row.Subjects, appendStatus(nil, time.Since(f.start), i*f.row.Subjects))
			})
		})
	}
	if err := cmp.Or(f.offer(ctx, f.row.Rate, duration), quiet.Wait()); err != nil {
		return err
	}
	end := time.Now()
	seconds := end.Sub(start).Seconds()
	p.Sent = float64(f.sent-sent) / seconds
	p.Delivered = float64(f.delivered()-delivered) / seconds
	drainErr := f.drain(ctx)
	p.Drain = time.Since(end)
	p.Missing = f.missing()
	if f.heavy != nil {
		p.Rejected = float64(f.heavy.rejected.Load()) / seconds
	}
	latencies, _, err := f.sockets.takeResults()
	f.sockets.mu.Lock()
	defer f.sockets.mu.Unlock()
	ofQuiet := summarize(f.quietLatencies)
	p.P99 = summarize(latencies).p99
	p.QuietP50 = ofQuiet.p50
	p.QuietP99 = ofQuiet.p99
	return cmp.Or(drainErr, err)
}

// offer publishes to all conversations but the quiet one, and stops on time even if it is behind.
func (f *flood) offer(ctx context.Context, rate int, duration time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, duration)
	defer cancel()
	schedule := loadtest.Schedule{Count: math.MaxInt, Rate: rate}
	if b, ok := f.server.(batcher); ok {
		schedule.BeforeWait = func() error { return b.beforeWait(ctx) }
	} else {
		schedule.BeforeWait = func() error { return sleep(ctx, offerInterval) }
	}
	return ignoreDone(limited, schedule.Run(limited, func(int, time.Time) error {
		number := f.sent + f.sent/(f.row.Subjects-1) + 1
		f.sent++
		return f.server.publish(number, padStatus(appendStatus(nil, time.Since(f.start), number), f.row.StatusBytes, number))
	}))
}

func (f *flood) delivered() int { return int(f.sockets.received.Load()) / f.row.socketsPerSubject() }

// missing returns the number of statuses that are neither delivered nor, for the flood, rejected.
func (f *flood) missing() int {
	if f.heavy == nil {
		return f.sent - f.delivered()
	}
	return f.sent + int(f.quiet.sent.Load()-f.heavy.rejected.Load()) - f.delivered()
}

// drain waits until nothing is missing, for at most drainTimeout.
func (f *flood) drain(ctx context.Context) (err error) {
	if f.heavy == nil {
		err = f.server.flush(ctx)
	}
	for start := time.Now(); err == nil && f.missing() > 0 && time.Since(start) < drainTimeout; {
		err = sleep(ctx, time.Millisecond)
	}
	return err
}
