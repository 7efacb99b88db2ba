package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"
	"time"
)

// siegeConfig has every connection say where it comes from, as behind a proxy, so
// that one machine is many networks. All else is the default.
const proxyProtocolSettings = "trusted_proxies: [\"127.0.0.1\"]\nproxy_protocol: true\n"

// siege is one run.
type hostileRun struct {
	opts   SiegeOptions
	server *statuswireServer
	log    *countingLog
	start  time.Time
	sent   []int // statuses of each conversation

	loginCount int // good logins so far
}

// RunSiege measures the good browsers alone and besieged, and returns what it has
// found. Everything that it starts has ended when it returns.
func RunSiege(ctx context.Context, opts SiegeOptions) (report SiegeReport, err error) {
	if err := opts.Validate(); err != nil {
		return report, err
	}
	opts.Log = cmp.Or(opts.Log, io.Discard)
	dir, remove, err := scratch()
	if err != nil {
		return report, err
	}
	defer remove(&err)

	s, err := newHostileRun(ctx, opts, filepath.Join(dir, Statuswire))
	if err != nil {
		return report, err
	}
	defer s.server.close()
	report.Options = opts
	return report, s.run(ctx, &report, filepath.Join(dir, "neighbour"))
}

// newSiege starts a server in dir that has all the users who come.
func newHostileRun(ctx context.Context, opts SiegeOptions, dir string) (*hostileRun, error) {
	s := &hostileRun{opts: opts, log: &countingLog{to: opts.Log}, start: time.Now()}
	s.server = &statuswireServer{binary: opts.Statuswire, dir: dir}
	if err := s.server.configure(proxyProtocolSettings); err != nil {
		return nil, err
	}
	if err := s.server.launch(s.log); err != nil {
		return nil, err
	}
	if err := s.populate(ctx); err != nil {
		s.server.close()
		return nil, err
	}
	return s, nil
}

// run is the calm, the siege, the rest, and the siege of a neighbour in the directory of
// that name.
func (s *hostileRun) run(ctx context.Context, report *SiegeReport, neighbour string) error {
	good, err := s.openLegitClients()
	if err != nil {
		return err
	}
	defer good.close()
	if report.Calm, err = s.phase(ctx, good, nil); err != nil {
		return err
	}
	fmt.Fprintf(s.opts.Log, "no hostile load: %+v\n", report.Calm)
	if report.Before, err = s.server.child.rss(); err != nil {
		return err
	}

	logged := s.log.bytes.Load()
	strangers, err := s.besiege(ctx)
	if err != nil {
		return err
	}
	besieged, lift := context.WithCancel(ctx)
	peak := s.watchMemory(besieged)
	report.Siege, err = s.phase(ctx, good, s.changeAccess)
	lift()
	report.Peak = <-peak
	attempts, ended := strangers.lift()
	if err := errors.Join(err, ended); err != nil {
		return err
	}
	report.Attempts = attempts
	fmt.Fprintf(s.opts.Log, "hostile load: %+v\n", report.Siege)

	if err := sleep(ctx, s.opts.Rest); err != nil {
		return err
	}
	report.LogBytes = int(s.log.bytes.Load() - logged)
	if report.After, err = s.server.child.rss(); err != nil {
		return err
	}
	if report.Recorded, err = s.countAuditRecords(ctx); err != nil {
		return err
	}
	report.Neighbour, err = s.besideNeighbour(ctx, good, neighbour)
	return err
}

// besideNeighbour measures the good browsers while the strangers besiege another server
// of this machine: what they lose then is what two servers and the strangers' own
// process take of its cores, and no server's fault.
func (s *hostileRun) besideNeighbour(ctx context.Context, good *legitClients, dir string) (p SiegePhase, err error) {
	neighbour, err := newHostileRun(ctx, s.opts, dir)
	if err != nil {
		return p, err
	}
	defer neighbour.server.close()
	strangers, err := neighbour.besiege(ctx)
	if err != nil {
		return p, err
	}
	p, err = s.phase(ctx, good, nil)
	_, ended := strangers.lift()
	fmt.Fprintf(s.opts.Log, "load on another server: %+v\n", p)
	return p, errors.Join(err, ended)
}

// phase is one time of good browsers. meanwhile, if there is one, runs beside them.
func (s *hostileRun) phase(ctx context.Context, good *legitClients, meanwhile func(context.Context) error) (p SiegePhase, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Duration+2*deliveryTimeout)
	defer cancel()
	w, err := newWatch(s.server.process())
	if err != nil {
		return p, err
	}
	side := make(chan error, 2)
	logins := &goodLogins{siege: s}
	ending, end := context.WithTimeout(ctx, s.opts.Duration)
	defer end()
	go func() { side <- logins.run(ending) }()
	go func() {
		if meanwhile == nil {
			side <- nil
			return
		}
		side <- meanwhile(ctx)
	}()
	good.reset(s.sent)
	err = s.publish(ending)
	err = errors.Join(err, <-side, <-side)
	if err != nil {
		return p, err
	}
	if err := s.server.flush(ctx); err != nil {
		return p, err
	}
	p.Missing = good.await(ctx, s.sent)
	took, err := w.stop()
	if err != nil {
		return p, err
	}
	latencies, disconnects, err := good.results()
	if err != nil {
		return p, err
	}
	p.Deliveries, p.Disconnects = len(latencies), disconnects
	p.Delivery.Others = took.others + took.stolen
	p.Delivery.P50, p.Delivery.P99 = percentiles(latencies)
	if len(latencies) > 0 {
		p.Delivery.Max = latencies[len(latencies)-1]
	}
	p.CPU = took.server
	p.Logins, p.Refused = len(logins.took), logins.refused
	p.LoginP50, _ = percentiles(logins.took)
	if len(logins.took) > 0 {
		p.LoginMax = logins.took[len(logins.took)-1]
	}
	return p, nil
}

// publish sends statuses to the conversations in turn, at the rate, until the context ends.
func (s *hostileRun) publish(ctx context.Context) error {
	start := time.Now()
	for n := 0; ; n++ {
		select {
		case <-time.After(time.Until(start.Add(time.Duration(n) * time.Second / time.Duration(s.opts.Rate)))):
		case <-ctx.Done():
			return nil
		}
		c := n % len(s.sent)
		if err := s.server.publishOn(subjectOf(c), appendStatus(nil, time.Since(s.start), s.sent[c])); err != nil {
			return err
		}
		s.sent[c]++
	}
}

// watchMemory looks at the server's memory until the context ends, and sends the most.
func (s *hostileRun) watchMemory(ctx context.Context) <-chan int {
	peak := make(chan int, 1)
	go func() { // ends with the context
		most := 0
		for ctx.Err() == nil {
			if rss, err := s.server.child.rss(); err == nil {
				most = max(most, rss)
			}
			time.Sleep(memoryInterval)
		}
		peak <- most
	}()
	return peak
}

// countingLog counts what the server logs.
type countingLog struct {
	to    io.Writer
	bytes atomic.Int64
}

func (l *countingLog) Write(p []byte) (int, error) {
	l.bytes.Add(int64(len(p)))
	return l.to.Write(p)
}
