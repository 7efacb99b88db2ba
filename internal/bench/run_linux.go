package bench

import (
	"context"
	"runtime"
	"time"
)

// settleTime is how long a server is left idle before its memory is read. Tests shorten it.
var settleTime = 3 * time.Second

// Run measures the CPU time and latency of deliveries on each server.
func Run(ctx context.Context, opts Options) (report Report, err error) {
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return report, err
	}
	defer e.close(&err)
	targets, err := e.startTargets(ctx, opts)
	if err != nil {
		return report, err
	}
	if err := e.openAllSockets(ctx, targets); err != nil {
		return report, err
	}
	err = runRounds(targets, warmUpRound, opts.Rounds, func(t *target, round int) error { return e.measureDelivery(ctx, t, opts, round) })
	return newReport(opts, targets), err
}

// openAllSockets opens the sockets of every target and records the memory per socket.
func (e *env) openAllSockets(ctx context.Context, targets []*target) (err error) {
	before := make([]int, len(targets))
	for i, t := range targets {
		if before[i], err = t.server.process().rss(); err != nil {
			return err
		}
		if err := t.openSockets(ctx, e); err != nil {
			return err
		}
	}
	if err := sleep(ctx, settleTime); err != nil {
		return err
	}
	for i, t := range targets {
		after, err := t.server.process().rss()
		if err != nil {
			return err
		}
		t.result.SocketBytes = (after - before[i]) / t.row.Sockets
	}
	return nil
}

// measureDelivery runs one round on one target.
func (e *env) measureDelivery(ctx context.Context, t *target, opts Options, round int) error {
	if t.row.messagesIn(opts.durationOf(round)) == 0 {
		return nil
	}
	runtime.GC() // now, so that it does not run during the measurement
	m, err := t.measureRound(ctx, opts, round)
	if err == nil && round != warmUpRound {
		e.logf("round %d %-10s %6.2f µs/delivery, p50 %v, p99 %v, %.0f msg/s, others %.0f %%, stolen %.0f %%",
			round+1, t, micros(m.PerDelivery), m.P50.Round(time.Microsecond), m.P99.Round(time.Microsecond), m.Rate, 100*m.Others, 100*m.Stolen)
	}
	return err
}
