// Package redirect sends the clients of a cluster node elsewhere while that node cannot serve them.
// It closes their connections, so that they reconnect through a load balancer or to another address.
// Package readiness has told the balancer by then. See ADR 0057.
//
// An isolated node cannot tell whether the rest of the cluster works. If it does not, a client has
// nowhere to go, so the node then moves only the clients that lose nothing by trying.
package redirect

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
)

const (
	checkInterval = time.Second
	// balancerDelay lets a load balancer notice that the node is not ready.
	balancerDelay = 5 * time.Second
	// steadyServing is how long another node must have served. After an outage of the whole cluster,
	// this one recovers meanwhile.
	steadyServing = 10 * time.Second
	// minAge is how long a client stays that has come back to this node.
	minAge = 15 * time.Second
	// A NATS SDK first tries the address that this node has advertised. For the first secondTryWindow,
	// a service that comes back stays only for secondTryAge.
	secondTryWindow = 5 * time.Second
	secondTryAge    = 2 * time.Second
	// lateTryDelay is when the services whose statuses this node keeps get their two tries. A shorter
	// outage spares them the disconnect, and they still reach another node within a minute.
	lateTryDelay = 15 * time.Second
)

// Deps holds the dependencies of a Redirector.
type Deps struct {
	// Outage returns why the node cannot serve, once that has lasted longer than an election.
	Outage func() error
	// CanStore reports whether the node can store statuses at the moment.
	CanStore func() bool
	// IsAnotherServing reports whether a node in contact with this one can serve clients.
	IsAnotherServing func() bool
	// ClosePages closes the gateway's connections that were opened before a time, and returns their
	// number. Unless all is set, it spares those that may not reconnect or resume.
	ClosePages func(openedBefore time.Time, all bool) int
	// Services lists the NATS connections of services.
	Services func() []Service
	// Disconnect closes one of them.
	Disconnect func(id uint64)
	// AbortLongPolls ends the requests in which workers wait for an answer or a cancel.
	AbortLongPolls func()
	Logger         *slog.Logger
}

// Redirector is safe for concurrent use.
type Redirector struct {
	deps     Deps
	tasks    lifecycle.Group
	isActive atomic.Bool

	// Used only by check.
	outageSince  time.Time // zero without an outage
	closingSince time.Time // zero until connections are closed in this outage
	lastAlone    time.Time // when no other node was serving
	services     *serviceWatch
}

// Start returns a Redirector that runs until Stop is called.
func Start(deps Deps) *Redirector {
	r := &Redirector{deps: deps}
	r.tasks.Every(checkInterval, r.check)
	return r
}

// Stop may be called twice.
func (r *Redirector) Stop(context.Context) error {
	r.tasks.Stop()
	return nil
}

// IsActive reports whether HTTP connections should be closed after each reply.
func (r *Redirector) IsActive() bool { return r.isActive.Load() }

func (r *Redirector) check() {
	r.watchServices()
	if !r.deps.IsAnotherServing() {
		r.lastAlone = time.Now()
	}
	cause := r.deps.Outage()
	r.isActive.Store(cause != nil)
	if cause == nil {
		r.outageSince = time.Time{}
		r.closingSince = time.Time{}
		return
	}
	if !r.deps.CanStore() { // then the runs' owner is out of reach too
		r.deps.AbortLongPolls()
	}
	if r.outageSince.IsZero() {
		r.outageSince = time.Now()
	}
	if time.Since(r.outageSince) < balancerDelay {
		return
	}
	isCertain := time.Since(r.lastAlone) >= steadyServing
	if r.closingSince.IsZero() {
		r.closingSince = time.Now()
	}
	pages := r.deps.ClosePages(time.Now().Add(-minAge), isCertain)
	services := r.closeServices(isCertain)
	if pages+services > 0 {
		r.deps.Logger.Warn("closing connections, so that their clients try another node", "clients", pages, "services", services, "cause", cause)
	}
}

func (r *Redirector) watchServices() {
	switch {
	case r.deps.CanStore():
		r.services = nil
	case r.services == nil:
		r.services = newServiceWatch(r.deps.Services())
	}
}

func (r *Redirector) closeServices(all bool) (count int) {
	if r.services == nil {
		return 0
	}
	closingFor := time.Since(r.closingSince)
	age := minAge
	if closingFor < secondTryWindow {
		age = secondTryAge
	}
	isLateTry := closingFor >= lateTryDelay && closingFor < lateTryDelay+secondTryWindow
	for _, s := range r.deps.Services() {
		isDue := time.Since(s.OpenedAt) > age && (all || r.services.shouldTry(s))
		isDueLate := isLateTry && time.Since(s.OpenedAt) > secondTryAge && r.services.shouldTryLate(s)
		if isDue || isDueLate {
			r.deps.Disconnect(s.ID)
			count++
		}
	}
	return count
}
