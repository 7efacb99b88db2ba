package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"time"
)

// settle is how long a server rests before its memory is read. Tests shorten it.
var settleTime = 3 * time.Second

// arrival is how long the last messages of a round may take.
const deliveryTimeout = 15 * time.Second

// bout is one server and its crowd.
type target struct {
	name        string
	server      server
	sockets     *socketSet
	sent        int // messages so far
	start       time.Time
	statusBytes int // see Row
}

// Run measures the servers in turn and returns what it has found. Everything that
// it starts has ended when it returns.
func Run(ctx context.Context, opts Options) (Report, error) {
	if err := opts.Validate(); err != nil {
		return Report{}, err
	}
	opts.Log = cmp.Or(opts.Log, io.Discard)
	return withServers(ctx, opts, func(bouts []*target, report *Report) error {
		memory, err := openAll(ctx, bouts, opts)
		if err != nil {
			return err
		}
		for i := range bouts {
			report.Servers[i].SocketBytes = memory[i] / opts.Row.Sockets
		}
		return inTurns(bouts, opts.Rounds, func(i, round int) error { return report.measure(ctx, bouts[i], i, round, opts) })
	})
}

// withServers starts the servers, lets measure fill in their report, and stops them.
func withServers(ctx context.Context, opts Options, measure func([]*target, *Report) error) (report Report, err error) {
	dir, remove, err := scratch()
	if err != nil {
		return report, err
	}
	defer remove(&err)

	report = Report{Row: opts.Row, Rounds: opts.Rounds, Duration: opts.Duration}
	var bouts []*target
	begun := time.Now()
	for _, name := range opts.servers() {
		s, err := startServer(ctx, name, opts, filepath.Join(dir, name))
		if err != nil {
			return report, fmt.Errorf("%s: %w", name, err)
		}
		b := &target{name: name, server: s, start: begun, statusBytes: opts.Row.StatusBytes}
		defer b.close()
		bouts = append(bouts, b)
		report.Servers = append(report.Servers, ServerReport{Name: name})
	}
	err = measure(bouts, &report)
	return report, err
}

// inTurns calls measure for each server in each round, rotating the order. Round -1 is the warm-up.
func inTurns(bouts []*target, rounds int, measure func(server, round int) error) error {
	for round := -1; round < rounds; round++ {
		for i := range bouts {
			i = (i + max(0, round)) % len(bouts)
			if err := measure(i, round); err != nil {
				return fmt.Errorf("%s, round %d: %w", bouts[i].name, round+1, err)
			}
		}
	}
	return nil
}

// openAll opens the crowds and returns how much memory each server took for its.
func openAll(ctx context.Context, bouts []*target, opts Options) ([]int, error) {
	memory := make([]int, len(bouts))
	for i, b := range bouts {
		before, err := b.server.process().rss()
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(opts.Log, "%s: opening %d sockets\n", b.name, opts.Row.Sockets)
		if b.sockets, err = b.server.open(ctx, opts.Row, b.start); err != nil {
			return nil, fmt.Errorf("%s: %w", b.name, err)
		}
		memory[i] = -before
	}
	if err := sleep(ctx, settleTime); err != nil {
		return nil, err
	}
	for i, b := range bouts {
		after, err := b.server.process().rss()
		if err != nil {
			return nil, err
		}
		memory[i] += after
	}
	return memory, nil
}

// measure is one round of one server; a negative round is not entered.
func (r *Report) measure(ctx context.Context, b *target, server, round int, opts Options) error {
	duration := opts.Duration
	if round < 0 {
		duration = opts.WarmUp
	}
	messages := int(float64(opts.Row.Rate) * duration.Seconds())
	if messages == 0 {
		return nil
	}
	if pool, ok := b.server.(interface{ redial() error }); ok {
		if err := pool.redial(); err != nil {
			return err
		}
	}
	runtime.GC() // not in the middle of it
	ctx, cancel := context.WithTimeout(ctx, 2*duration+deliveryTimeout)
	defer cancel()
	watch, err := newWatch(b.server.process())
	if err != nil {
		return err
	}
	if err := b.publish(ctx, messages, opts.Row.Rate); err != nil {
		return err
	}
	if err := b.sockets.waitFor(ctx, int64(b.sent)*int64(opts.Row.deliveries())); err != nil {
		return err
	}
	took, err := watch.stop()
	if err != nil {
		return err
	}
	latencies, size, err := b.sockets.takeResults()
	if err != nil || round < 0 {
		return err
	}
	deliveries := messages * opts.Row.deliveries()
	if len(latencies) != deliveries {
		return fmt.Errorf("%d deliveries, expected %d", len(latencies), deliveries)
	}
	s := &r.Servers[server]
	s.Bytes = int(size) / deliveries
	m := took.measurement(messages, deliveries)
	m.P50, m.P99 = percentiles(latencies)
	m.P999, m.Max = latencies[len(latencies)*999/1000], latencies[len(latencies)-1]
	s.Rounds = append(s.Rounds, m)
	fmt.Fprintf(opts.Log, "round %d %-10s %6.2f µs/delivery, p50 %v, p99 %v, %.0f msg/s, others %.0f %%, stolen %.0f %%\n",
		round+1, b.name, micros(m.PerDelivery), m.P50.Round(time.Microsecond), m.P99.Round(time.Microsecond), m.Rate, 100*m.Others, 100*m.Stolen)
	return nil
}

// publish sends the messages at the rate. One that is late is sent at once.
func (b *target) publish(ctx context.Context, messages, rate int) error {
	start := time.Now()
	for i := range messages {
		due := start.Add(time.Duration(i) * time.Second / time.Duration(rate))
		if time.Until(due) > 0 {
			if batches, ok := b.server.(batcher); ok {
				if err := batches.beforeWait(ctx); err != nil {
					return err
				}
			}
			time.Sleep(time.Until(due))
		}
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("after %d of %d messages: %w", i, messages, errors.Join(errTooSlow, err))
		}
		if err := b.server.publish(b.sent, padStatus(appendStatus(nil, time.Since(b.start), b.sent), b.statusBytes, b.sent)); err != nil {
			return err
		}
		b.sent++
	}
	return b.server.flush(ctx)
}

func (b *target) close() {
	if b.sockets != nil {
		b.sockets.close()
	}
	b.server.close()
}

// watch measures CPU time from when it is made.
type watch struct {
	process      *process
	start        time.Time
	cpu          time.Duration
	own          time.Duration
	busy, stolen time.Duration
}

func newWatch(p *process) (w watch, err error) {
	w = watch{process: p, start: time.Now(), own: ownCPU()}
	if w.busy, w.stolen, err = machineBusy(); err != nil {
		return w, err
	}
	w.cpu, err = p.cpu()
	return w, err
}

// taken is what a watch has seen.
type taken struct {
	server, wall   time.Duration
	others, stolen float64 // of the machine's CPU time: other processes', the host's
}

func (t taken) measurement(messages, deliveries int) Measurement {
	return Measurement{
		PerDelivery: t.server / time.Duration(deliveries),
		Rate:        float64(messages) / t.wall.Seconds(),
		Others:      t.others,
		Stolen:      t.stolen,
	}
}

func (w watch) stop() (taken, error) {
	cpu, err := w.process.cpu()
	if err != nil {
		return taken{}, err
	}
	busy, stolen, err := machineBusy()
	if err != nil {
		return taken{}, err
	}
	t := taken{server: cpu - w.cpu, wall: time.Since(w.start)}
	all := float64(runtime.NumCPU()) * float64(t.wall)
	t.others = max(0, float64(busy-w.busy-t.server-(ownCPU()-w.own))) / all
	t.stolen = float64(stolen-w.stolen) / all
	return t, nil
}
