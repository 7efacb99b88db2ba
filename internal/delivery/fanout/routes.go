package fanout

import (
	"slices"
	"time"
)

// The stream leader republishes a status only to the cluster nodes that it knows to have a
// subscriber for the subject. That interest travels over a route, so it arrives shortly after
// the subscription is confirmed locally, and not at all while the route is down (nats-server
// 2.15.2). Statuses stored before then never arrive, and only the next status on the subject
// would reveal the gap. Topics are therefore checked again once interest has propagated.

// routePollInterval is how often the server is polled for new routes.
const routePollInterval = time.Second

// afterInterestPropagates calls check after several delays if the server has routes. Interest
// usually reaches the other nodes within milliseconds, but takes longer on a busy machine.
func (s *upstreamSet) afterInterestPropagates(check func()) {
	if !s.hasRoutes.Load() {
		return
	}
	for _, delay := range []time.Duration{250 * time.Millisecond, time.Second, 5 * time.Second} {
		time.AfterFunc(delay, check)
	}
}

// scheduleInitialChecks schedules checks for upstreams that have just started.
func (s *upstreamSet) scheduleInitialChecks(upstreams []*upstream) {
	s.afterInterestPropagates(func() {
		for _, f := range upstreams {
			s.checks.Schedule(f)
		}
	})
}

// watchRoutes schedules a check of all topics after each new route, until Stop.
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
