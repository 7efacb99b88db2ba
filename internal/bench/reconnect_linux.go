package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// reconnectTimeout is how long the clients of one server may take to reconnect.
const reconnectTimeout = 60 * time.Second

// reconnectTarget is one server of the reconnect benchmark, with its clients.
type reconnectTarget struct {
	contender Contender
	opts      StormOptions
	server    reconnectServer
	clients   *clientGroup
	sent      int // statuses published to each subject so far
}

func (t *reconnectTarget) String() string { return t.contender.Server + "-" + t.contender.Recovery }

// RunStorm measures how long each server takes to deliver missed statuses when all its clients
// reconnect at once.
func RunStorm(ctx context.Context, opts StormOptions) (report StormReport, err error) {
	report.Options = opts
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return report, err
	}
	defer e.close(&err)
	var targets []*reconnectTarget
	for _, c := range opts.contenders() {
		t := &reconnectTarget{contender: c, opts: opts}
		if err := t.start(ctx, e); err != nil {
			return report, fmt.Errorf("%s: %w", t, err)
		}
		targets = append(targets, t)
	}
	for _, outage := range []Calamity{Cut, Restart} {
		rounds := map[*reconnectTarget][]StormMeasurement{}
		err := runRounds(targets, 0, opts.Rounds, func(t *reconnectTarget, round int) error {
			m, err := t.measure(ctx, outage)
			if err == nil {
				e.logf("round %d %s %-20s %+v", round+1, outage, t, m)
				rounds[t] = append(rounds[t], m)
			}
			return err
		})
		if err != nil {
			return report, fmt.Errorf("%s: %w", outage, err)
		}
		for _, t := range targets {
			report.Rows = append(report.Rows, StormRow{t.contender, outage, rounds[t]})
		}
	}
	return report, nil
}

// start starts the server, connects the clients and delivers a first status to each.
func (t *reconnectTarget) start(ctx context.Context, e *env) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*reconnectTimeout)
	defer cancel()
	var protocol recoveryProtocol
	if t.server, protocol, err = e.startReconnectServer(ctx, t.String(), t.contender, t.opts); err != nil {
		return err
	}
	t.clients = newClientGroup(t.opts.Clients, t.opts.Subjects, protocol)
	e.onStop(t.clients.disconnect)
	t.clients.connect(context.WithoutCancel(ctx), t.server.url(), 0)
	if err := t.clients.wait(ctx, "are connected", (*reconnectClient).hasReconnected); err != nil {
		return err
	}
	if err := t.publishToAll(ctx, 1); err != nil {
		return err
	}
	return t.clients.wait(ctx, "have the first status", t.hasAllStatuses)
}

// measure causes one outage and measures the recovery.
func (t *reconnectTarget) measure(ctx context.Context, outage Calamity) (m StormMeasurement, err error) {
	if err := sleep(ctx, t.opts.Rest); err != nil {
		return m, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*reconnectTimeout)
	defer cancel()
	if outage == Restart {
		t.clients.closing.Store(true)
		t.server.close()
	}
	t.clients.disconnect()
	if outage == Restart {
		if err := t.server.launch(); err != nil {
			return m, err
		}
	}
	if err := t.publishToAll(ctx, t.opts.Missed); err != nil {
		return m, err
	}
	t.clients.duplicates.Store(0)

	published := make([]int, t.opts.Subjects)
	used, err := t.server.process().measure(func() error {
		t.clients.connect(context.WithoutCancel(ctx), t.server.url(), t.sent)
		return t.publishUntilReconnected(ctx, published)
	})
	if err != nil {
		return m, err
	}
	times := t.clients.catchUpTimes()
	summary := summarize(times)
	m = StormMeasurement{CaughtUp: len(times), All: used.wall, P50: summary.p50, P99: summary.p99, Slowest: summary.max, CPU: used.cpu, Others: used.others, Stolen: used.stolen}

	// Bring all subjects to the same count, with at least one more status each. This checks that
	// the live statuses have arrived and that later ones still do.
	count := slices.Max(published) + 1
	for subject, n := range published {
		for ; n < count; n++ {
			if err := t.publish(subject, t.sent+n, true); err != nil {
				return m, err
			}
		}
	}
	t.sent += count
	if err := t.server.flush(ctx); err != nil {
		return m, err
	}
	err = t.clients.wait(ctx, "have caught up", t.hasAllStatuses)
	m.Doubles = int(t.clients.duplicates.Load())
	return m, err
}

// publishUntilReconnected publishes live statuses to the subjects round-robin until all clients
// have reconnected. It counts them by subject in published.
func (t *reconnectTarget) publishUntilReconnected(ctx context.Context, published []int) error {
	liveCtx, stopLive := context.WithCancel(ctx)
	var waiter errgroup.Group
	waiter.Go(func() error {
		defer stopLive()
		return t.clients.wait(ctx, "have reconnected", (*reconnectClient).hasReconnected)
	})
	err := publishUntilDone(liveCtx, t.opts.Live, published, func(subject, number int) error { return t.publish(subject, t.sent+number, false) })
	return errors.Join(err, waiter.Wait())
}

// publishToAll publishes n statuses to each subject.
func (t *reconnectTarget) publishToAll(ctx context.Context, n int) error {
	for range n {
		for subject := range t.opts.Subjects {
			if err := t.publish(subject, t.sent, true); err != nil {
				return err
			}
		}
		t.sent++
	}
	return t.server.flush(ctx)
}

func (t *reconnectTarget) publish(subject, number int, more bool) error {
	return t.server.publishTo(subject, appendStatus(nil, 0, number), more)
}

func (t *reconnectTarget) hasAllStatuses(c *reconnectClient) bool {
	return c.next.Load() == int64(t.sent)
}
