package bench

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/platform/descriptors"
)

// RunIdle measures the memory and CPU time of idle sockets. The servers of all rows run at the
// same time, and are measured once all of them have their sockets.
func RunIdle(ctx context.Context, opts IdleOptions) (report IdleReport, err error) {
	report.Options = opts
	if err := opts.Validate(); err != nil {
		return report, err
	}
	maxSockets := max(1, descriptors.Allocate(descriptors.Available()).Clients/100*100) // what Statuswire accepts
	var crowds []IdleCrowd
	for _, row := range opts.Rows {
		for _, name := range (Options{Servers: withRedis(opts.Servers, opts.Redis), Before: opts.Before}).servers() {
			crowds = append(crowds, IdleCrowd{Row: row.limitedTo(maxSockets), Server: name})
		}
	}
	for round := range opts.Rounds {
		awaitOthers := newBarrier(len(crowds))
		group, ctx := errgroup.WithContext(ctx)
		for i, c := range crowds {
			group.Go(func() error {
				m, err := measureIdle(ctx, opts, c.Row, c.Server, awaitOthers)
				if err != nil {
					return fmt.Errorf("%s, round %d: %s: %w", c.Row.Name, round+1, c.Server, err)
				}
				crowds[i].Rounds = append(c.Rounds, m)
				return nil
			})
		}
		if err := group.Wait(); err != nil {
			return report, err
		}
		for _, c := range crowds {
			fmt.Fprintf(cmp.Or(opts.Log, io.Discard), "round %d %s %-10s %+v\n", round+1, c.Row.Name, c.Server, c.Rounds[round])
		}
	}
	report.Crowds = crowds
	return report, nil
}

// limitedTo returns the row with at most the given number of sockets.
func (r IdleRow) limitedTo(sockets int) IdleRow {
	if r.Sockets > sockets {
		r.Subjects = min(r.Subjects, sockets)
		r.Sockets = sockets - sockets%r.Subjects
	}
	return r
}

// newBarrier returns a function that blocks until it has been called n times, or ctx ends.
func newBarrier(n int) func(ctx context.Context) {
	var arrived atomic.Int64
	complete := make(chan struct{})
	return func(ctx context.Context) {
		if arrived.Add(1) == int64(n) {
			close(complete)
		}
		select {
		case <-complete:
		case <-ctx.Done():
		}
	}
}

// measureIdle runs one round on a new process of the named server.
func measureIdle(ctx context.Context, opts IdleOptions, row IdleRow, name string, awaitOthers func(context.Context)) (m IdleMeasurement, err error) {
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return m, err
	}
	defer e.close(&err)
	s, err := e.startServer(ctx, name, Options{Row: row.workload(), Statuswire: opts.Statuswire, Centrifugo: opts.Centrifugo, Redis: opts.Redis, Before: opts.Before})
	if err != nil {
		return m, err
	}
	spec, err := s.socketSpec(row.workload())
	if err != nil {
		return m, err
	}
	if m.Before, err = s.process().rssAfter(ctx, settleTime); err != nil {
		return m, err
	}
	var clients *process
	opening, err := s.process().measure(func() (err error) {
		if clients, err = e.startClientProcess(spec, opts.Self, "serve", socketsMode); err != nil {
			return err
		}
		defer context.AfterFunc(ctx, func() { _ = clients.cmd.Process.Kill() })()
		line, err := clients.line()
		return cmp.Or(ctx.Err(), err, require(line == socketsOpened, "client process: %s", line))
	})
	if err != nil {
		return m, err
	}
	awaitOthers(ctx)
	if err := sleep(ctx, row.Hold/6); err != nil {
		return m, err
	}
	holding, err := s.process().measure(func() (err error) {
		m.Held, err = s.process().rssAfter(ctx, row.Hold)
		return err
	})
	if err != nil {
		return m, err
	}
	m.PerLogin = opening.cpu / time.Duration(row.Sockets)
	m.Busy = holding.cores()
	if line, err := clients.finish(); line != socketsClosed {
		return m, cmp.Or(err, fmt.Errorf("client process: %s", line))
	}
	m.After, err = s.process().rssAfter(ctx, row.After)
	return m, err
}
