// Package readiness decides whether a server should receive traffic and, if not, reports why:
//
//	starting ──▶ serving ──▶ stopping
//
// Transient failures during a leader election do not affect readiness, so that load balancers
// do not move traffic at every election.
package readiness

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// ElectionTime is longer than a cluster needs to agree on who leads, which is 4 to 9 s
// (nats-server 2.15.2).
const ElectionGracePeriod = 15 * time.Second

// Sources are asked at each look, from any goroutine, and answer from memory.
type Sources struct {
	// Waits is for what the start waits; "" for nothing that has a name.
	WaitingFor func() string
	// Storage is why this server cannot store; nil when it can, and where others do.
	Storage func() error
	// Lost is since when the cluster has stored nothing, and why; nil while it stores.
	QuorumLoss func() (time.Duration, error)
	// Copies is why a copy of a stream that this node should hold is missing or behind.
	Replicas func() error
	// Views is what is not up to date in memory.
	Caches func() error
	// Clustered: there are others who may lead.
	Clustered bool
}

// Readiness is that of one server. The zero value is none: New makes it. Safe for concurrent
// use.
type Readiness struct {
	sources    Sources
	serving    atomic.Bool
	staleSince atomic.Pointer[time.Time] // when Views had an error first; nil: it has none
}

// New returns that of a server which is starting.
func New(s Sources) *Readiness { return &Readiness{sources: s} }

// Serving says that the server has started, or with false that it stops.
func (r *Readiness) SetServing(serving bool) { r.serving.Store(serving) }

// IsServing is false while the server starts or stops.
func (r *Readiness) IsServing() bool { return r.serving.Load() }

// Starting says what the server does in place of serving: "waiting for servers: b
// (connection refused); 1 of 3, 2 are needed".
func (r *Readiness) NotServingReason() string {
	if what := r.sources.WaitingFor(); what != "" {
		return "waiting for " + what
	}
	return "starting or stopping"
}

// Err is nil when browsers and services can be served, else why not.
func (r *Readiness) Err() error {
	if !r.serving.Load() {
		return errors.New(r.NotServingReason())
	}
	if err := r.sources.Storage(); err != nil {
		return err
	}
	if lost, cause := r.sources.QuorumLoss(); cause != nil && lost >= ElectionGracePeriod {
		return fmt.Errorf("nothing has been stored for %v: %w", lost.Round(time.Second), cause)
	}
	if err := r.sources.Replicas(); err != nil {
		return err
	}
	return r.ignoreDuringElection(r.sources.Caches())
}

// outlasts leaves out what an election may have caused. It knows only of the moments at
// which somebody asks.
func (r *Readiness) ignoreDuringElection(err error) error {
	if err == nil || !r.sources.Clustered {
		r.staleSince.Store(nil)
		return err
	}
	now := time.Now()
	r.staleSince.CompareAndSwap(nil, &now)
	if since := r.staleSince.Load(); since == nil || now.Sub(*since) < ElectionGracePeriod {
		return nil
	}
	return err
}
