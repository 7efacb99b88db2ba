package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// hostileRun is one server of the hostile-load benchmark, with its legitimate clients.
type hostileRun struct {
	opts       SiegeOptions
	env        *env
	server     *statuswireServer
	log        *countingLog
	clients    *legitClients
	start      time.Time // timestamps in statuses are relative to this
	sent       []int     // statuses published so far, by conversation
	loginCount int       // legitimate logins so far
}

// RunSiege measures legitimate clients without hostile load, with it, and while it goes to a
// second server.
func RunSiege(ctx context.Context, opts SiegeOptions) (report SiegeReport, err error) {
	report.Options = opts
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return report, err
	}
	defer e.close(&err)
	r, err := e.startHostileRun(ctx, Statuswire, opts)
	if err != nil {
		return report, err
	}
	if err := r.openLegitClients(); err != nil {
		return report, err
	}
	if report.Calm, err = r.measurePhase(ctx, "no hostile load", 0); err != nil {
		return report, err
	}
	if err := r.measureUnderLoad(ctx, &report); err != nil {
		return report, err
	}
	second, err := e.startHostileRun(ctx, "second", opts)
	if err != nil {
		return report, err
	}
	_, err = second.withHostileLoad(ctx, func() (err error) {
		report.Neighbour, err = r.measurePhase(ctx, "load on another server", 0)
		return err
	})
	return report, err
}

// startHostileRun starts a server and creates its conversations. The server has the default
// limits, and expects PROXY headers so that one machine can simulate many networks.
func (e *env) startHostileRun(ctx context.Context, name string, opts SiegeOptions) (*hostileRun, error) {
	r := &hostileRun{opts: opts, env: e, server: e.newStatuswire(name, opts.Statuswire, 0), log: &countingLog{out: e.log}, start: time.Now()}
	r.server.log = r.log
	if err := r.server.start(trustLoopback + "proxy_protocol: true\n"); err != nil {
		return nil, err
	}
	return r, r.populate(ctx)
}

// measureUnderLoad runs the phase with hostile load, and measures its effect on the server's
// memory, log and audit records.
func (r *hostileRun) measureUnderLoad(ctx context.Context, report *SiegeReport) (err error) {
	if report.Before, err = r.server.child.rss(); err != nil {
		return err
	}
	logged := r.log.bytes.Load()
	report.Attempts, err = r.withHostileLoad(ctx, func() (err error) {
		report.Peak, err = r.server.child.peakRSS(func() (err error) {
			report.Siege, err = r.measurePhase(ctx, "hostile load", r.opts.Changes)
			return err
		})
		return err
	})
	if err != nil {
		return err
	}
	if report.After, err = r.server.child.rssAfter(ctx, r.opts.Rest); err != nil {
		return err
	}
	report.LogBytes = int(r.log.bytes.Load() - logged)
	report.Recorded, err = r.countAuditRecords(ctx)
	return err
}

// withHostileLoad sends hostile load to the server while work runs, and returns the counts of
// the attempts. With SiegeOptions.Self the load comes from a separate process, so that it does
// not delay the goroutines that measure.
func (r *hostileRun) withHostileLoad(ctx context.Context, work func() error) (attempts map[string]int, err error) {
	spec, err := r.hostileSpec()
	if err != nil {
		return nil, err
	}
	if r.opts.Self == "" {
		stop := spec.start(ctx)
		err = work()
		return stop(), err
	}
	// Real attackers have their own machines. SCHED_IDLE (see sched(7)) gives the process only
	// spare CPU time and preempts it as soon as another wakes. With nice 19 it could finish its
	// time slice, which is longer than a delivery.
	p, err := r.env.startClientProcess(spec, "chrt", "--idle", "0", r.opts.Self, "serve", hostileMode)
	if err != nil {
		return nil, err
	}
	if err := work(); err != nil {
		return nil, err
	}
	line, err := p.finish()
	err = cmp.Or(err, json.Unmarshal([]byte(line), &attempts))
	return attempts, err
}

// measurePhase publishes and logs in for one phase, and makes the given number of access changes.
func (r *hostileRun) measurePhase(ctx context.Context, name string, changes int) (p SiegePhase, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.opts.Duration+2*deliveryTimeout)
	defer cancel()
	used, err := r.server.child.measure(func() error {
		phaseCtx, cancel := context.WithTimeout(ctx, r.opts.Duration)
		defer cancel()
		var background errgroup.Group
		background.Go(func() error { return r.measureLogins(phaseCtx, &p) })
		background.Go(func() error { return r.changeAccess(ctx, changes) })
		r.clients.reset(r.sent)
		err := publishUntilDone(phaseCtx, r.opts.Rate, r.sent, func(conversation, number int) error {
			return r.server.publishOn(subjectOf(conversation), appendStatus(nil, time.Since(r.start), number))
		})
		if err := errors.Join(err, background.Wait(), r.server.flush(ctx)); err != nil {
			return err
		}
		r.clients.awaitDeliveries(ctx, r.sent)
		return r.clients.failure.Err()
	})
	if err != nil {
		return p, err
	}
	latencies, missing := r.clients.results(r.sent)
	summary := summarize(latencies)
	p.Delivery = Delivery{summary.p50, summary.p99, summary.max, used.others + used.stolen}
	p.Deliveries = len(latencies)
	p.Missing = missing
	p.Disconnects = int(r.clients.disconnects.Load())
	p.CPU = used.cpu
	r.env.logf("%s: %+v", name, p)
	return p, nil
}

// countingLog counts the bytes that the server logs.
type countingLog struct {
	out   io.Writer
	bytes atomic.Int64
}

func (l *countingLog) Write(p []byte) (int, error) {
	l.bytes.Add(int64(len(p)))
	return l.out.Write(p)
}
