package bench

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/statuswire/statuswire/internal/ops/loadtest"
)

// RunIdle measures the memory and CPU time of idle sockets. The servers run at the same time,
// because neither figure depends on the other servers.
func RunIdle(ctx context.Context, opts IdleOptions) (report IdleReport, err error) {
	report.Options = opts
	if err := opts.Validate(); err != nil {
		return report, err
	}
	names := Options{Servers: opts.Servers, Before: opts.Before}.servers()
	for _, row := range opts.Rows {
		results := make([]IdleCrowd, len(names))
		for round := range opts.Rounds {
			err := loadtest.ForEach(ctx, len(names), len(names), func(ctx context.Context, i int) error {
				m, err := measureIdle(ctx, opts, row, names[i])
				if err != nil {
					return fmt.Errorf("%s, round %d: %s: %w", row.Name, round+1, names[i], err)
				}
				results[i] = IdleCrowd{row, names[i], append(results[i].Rounds, m)}
				return nil
			})
			if err != nil {
				return report, err
			}
			for _, result := range results {
				fmt.Fprintf(cmp.Or(opts.Log, io.Discard), "round %d %s %-10s %+v\n", round+1, row.Name, result.Server, result.Rounds[round])
			}
		}
		report.Crowds = append(report.Crowds, results...)
	}
	return report, nil
}

// measureIdle runs one round on a new process of the named server.
func measureIdle(ctx context.Context, opts IdleOptions, row IdleRow, name string) (m IdleMeasurement, err error) {
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return m, err
	}
	defer e.close(&err)
	s, err := e.startServer(ctx, name, Options{Row: row.workload(), Statuswire: opts.Statuswire, Centrifugo: opts.Centrifugo, Before: opts.Before})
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
	holding, err := s.process().measure(func() (err error) {
		m.Held, err = s.process().rssAfter(ctx, row.Hold)
		return err
	})
	if err != nil {
		return m, err
	}
	m.PerLogin, m.Busy = opening.cpu/time.Duration(row.Sockets), holding.cores()
	if line, err := clients.finish(); line != socketsClosed {
		return m, cmp.Or(err, fmt.Errorf("client process: %s", line))
	}
	m.After, err = s.process().rssAfter(ctx, row.After)
	return m, err
}
