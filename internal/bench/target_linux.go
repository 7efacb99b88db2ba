package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
)

const (
	// deliveryTimeout is how long the last messages of a measurement may take to arrive.
	deliveryTimeout = 15 * time.Second
	// requestTimeout limits one login or request.
	requestTimeout = 30 * time.Second
	// warmUpRound is the number of the round before the first. Its results are discarded.
	warmUpRound = -1
)

var (
	errTooSlow    = errors.New("the server is too slow for this rate")
	errOutOfOrder = errors.New("out of order")
)

// target is a server under load, with its sockets and its results so far.
type target struct {
	server  server
	row     Row
	sockets *socketSet // nil if there are no subscribers
	sent    int        // messages published so far
	start   time.Time  // timestamps in statuses are relative to this
	result  ServerReport
}

func newTarget(name string, s server, row Row) *target {
	return &target{server: s, row: row, start: time.Now(), result: ServerReport{Name: name}}
}

func (t *target) String() string { return t.result.Name }

// startTargets starts the servers named in opts.
func (e *env) startTargets(ctx context.Context, opts Options) (targets []*target, err error) {
	for _, name := range opts.servers() {
		s, err := e.startServer(ctx, name, opts)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		_, sendsBatches := s.(batcher)
		if stream, ok := s.(streamServer); ok && !sendsBatches && opts.Publishers > 1 {
			group, err := e.newPublisherGroup(stream, opts.Publishers, opts.Row.Subjects)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			s = group
			group.window = maxUnacknowledged
		}
		targets = append(targets, newTarget(name, s, opts.Row))
	}
	return targets, nil
}

// openSockets opens the sockets of the target's row. They stay open until e is stopped.
func (t *target) openSockets(ctx context.Context, e *env) error {
	e.logf("%s: opening %d sockets", t, t.row.Sockets)
	spec, err := t.server.socketSpec(t.row)
	if err != nil {
		return err
	}
	if t.sockets, err = spec.open(ctx, t.start); err != nil {
		return fmt.Errorf("%s: %w", t, err)
	}
	e.onStop(t.sockets.close)
	if baseline, ok := t.server.(*baselineServer); ok {
		return baseline.awaitSockets(ctx, t.row.Sockets)
	}
	return nil
}

// publish sends messages at the given rate, or unpaced if it is 0, and waits until the server
// has accepted them.
func (t *target) publish(ctx context.Context, messages, rate int) error {
	schedule := loadtest.Schedule{Count: messages, Rate: rate}
	first := t.sent
	if b, ok := t.server.(batcher); ok {
		schedule.BeforeWait = func() error { return b.beforeWait(ctx) }
	}
	err := schedule.Run(ctx, func(int, time.Time) error {
		number := t.sent
		t.sent++
		return t.server.publish(number, padStatus(appendStatus(nil, time.Since(t.start), number), t.row.StatusBytes, number))
	})
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("after %d of %d messages: %w", t.sent-first, messages, errors.Join(errTooSlow, err))
	}
	if err != nil {
		return err
	}
	return t.server.flush(ctx)
}

// measure publishes at the row's rate for the duration, and waits for all deliveries. If there
// are no sockets, Measurement.PerDelivery is the CPU time per published status.
func (t *target) measure(ctx context.Context, duration time.Duration) (m Measurement, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*duration+deliveryTimeout)
	defer cancel()
	messages := max(1, t.row.messagesIn(duration))
	used, err := t.server.process().measure(func() error {
		if err := t.publish(ctx, messages, t.row.Rate); err != nil || t.sockets == nil {
			return err
		}
		return t.sockets.waitFor(ctx, int64(t.sent)*int64(t.row.socketsPerSubject()))
	})
	if err != nil {
		return m, err
	}
	deliveries := messages
	if t.sockets != nil {
		deliveries *= t.row.socketsPerSubject()
		latencies, size, err := t.sockets.takeResults()
		if err = cmp.Or(err, require(len(latencies) == deliveries, "%d deliveries, expected %d", len(latencies), deliveries)); err != nil {
			return m, err
		}
		t.result.Bytes = int(size) / deliveries
		s := summarize(latencies)
		m.P50 = s.p50
		m.P99 = s.p99
		m.P999 = s.p999
		m.Max = s.max
	}
	m.PerDelivery = used.cpu / time.Duration(deliveries)
	m.Rate = float64(messages) / used.wall.Seconds()
	m.Others = used.others
	m.Stolen = used.stolen
	return m, nil
}

// measureRound measures for the duration of the round, and records the result unless the round
// is the warm-up.
func (t *target) measureRound(ctx context.Context, opts Options, round int) (Measurement, error) {
	m, err := t.measure(ctx, opts.durationOf(round))
	if err == nil && round != warmUpRound {
		t.result.Rounds = append(t.result.Rounds, m)
	}
	return m, err
}

func (o Options) durationOf(round int) time.Duration {
	if round == warmUpRound {
		return o.WarmUp
	}
	return o.Duration
}

// runRounds calls measure for each target in each of the rounds first to rounds-1. It rotates
// the order of the targets from one round to the next.
func runRounds[T fmt.Stringer](targets []T, first, rounds int, measure func(t T, round int) error) error {
	for round := first; round < rounds; round++ {
		for i := range targets {
			t := targets[(i+max(0, round))%len(targets)]
			if err := measure(t, round); err != nil {
				return fmt.Errorf("%s, round %d: %w", t, round+1, err)
			}
		}
	}
	return nil
}

func newReport(opts Options, targets []*target) Report {
	report := Report{Row: opts.Row, Rounds: opts.Rounds, Duration: opts.Duration}
	for _, t := range targets {
		report.Servers = append(report.Servers, t.result)
	}
	return report
}
