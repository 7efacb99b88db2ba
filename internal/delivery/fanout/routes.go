package fanout

import (
	"slices"
	"time"
)

// The server that leads the stream republishes a status, and sends it to those servers of
// the cluster of which it knows that somebody there follows the subject. It hears of that by
// a route: a moment after a subscription is confirmed here, and not while the route is cut
// (nats-server 2.15.2). What is stored until then never comes, and only the next status of
// its subject would show it. So the stream is asked when interest has spread.

// routesEvery is how often is looked whether there is a new route.
const routePollInterval = time.Second

// whenSpread calls check when the others know what is followed here: within milliseconds as
// a rule, later on a busy machine.
func (s *upstreamSet) afterInterestPropagates(check func()) {
	if !s.hasRoutes.Load() {
		return
	}
	for _, delay := range []time.Duration{250 * time.Millisecond, time.Second, 5 * time.Second} {
		time.AfterFunc(delay, check)
	}
}

// checkBegun has feeds checked that have just begun.
func (s *upstreamSet) scheduleInitialChecks(upstreams []*upstream) {
	s.afterInterestPropagates(func() {
		for _, f := range upstreams {
			s.checks.Schedule(f)
		}
	})
}

// watchRoutes has all feeds checked after each new route, until Stop.
func (s *upstreamSet) watchRoutes() {
	ticker := time.NewTicker(routePollInterval)
	defer ticker.Stop()
	var known []uint64
	for {
		current := s.opts.Routes()
		s.hasRoutes.Store(len(current) > 0)
		if slices.ContainsFunc(current, func(id uint64) bool { return !slices.Contains(known, id) }) {
			s.afterInterestPropagates(func() {
				s.stateChanged()
				s.checks.ScheduleAll()
			})
		}
		known = current
		select {
		case <-ticker.C:
		case <-s.shared.Context.Done():
			return
		}
	}
}
