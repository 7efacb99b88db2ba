// Package readiness decides whether a server should receive traffic and, if not, reports why:
//
//	starting ──▶ serving ──▶ stopping
//
// Transient failures during a leader election do not affect readiness, so that load balancers
// do not move traffic at every election.
package readiness

import (
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// ElectionGracePeriod is longer than a leader election, which takes 4 to 9 s (nats-server
// 2.15.2).
const ElectionGracePeriod = 15 * time.Second

// Sources provides the inputs of a readiness check. The functions may be called from any
// goroutine, and must answer from memory.
type Sources struct {
	// WaitingFor describes what startup is waiting for, or returns "" if there is nothing
	// specific.
	WaitingFor func() string
	// Storage returns the reason why this node cannot store data. It returns nil if it can, or
	// if it is not a data node.
	Storage func() error
	// QuorumLoss returns how long and why the cluster has been unable to store data. The error
	// is nil while it can.
	QuorumLoss func() (time.Duration, error)
	// Replicas returns an error if one of this node's stream replicas is missing or behind.
	Replicas func() error
	// Caches returns an error if an in-memory cache is out of date.
	Caches func() error
	// Clustered is true if other nodes may be stream leaders.
	Clustered bool
}

// Readiness tracks whether one server is ready. Create it with New. It is safe for concurrent
// use.
type Readiness struct {
	sources    Sources
	serving    atomic.Bool
	staleSince atomic.Pointer[time.Time] // when Caches first failed; nil while it succeeds
}

// New returns a Readiness in the starting state.
func New(s Sources) *Readiness { return &Readiness{sources: s} }

// SetServing records that the server has started (true) or is stopping (false).
func (r *Readiness) SetServing(serving bool) { r.serving.Store(serving) }

// IsServing returns false while the server is starting or stopping.
func (r *Readiness) IsServing() bool { return r.serving.Load() }

// NotServingReason describes why the server is not serving, as in "waiting for servers: b
// (connection refused); 1 of 3 reachable, 2 needed".
func (r *Readiness) NotServingReason() string {
	if what := r.sources.WaitingFor(); what != "" {
		return "waiting for " + what
	}
	return "starting or stopping"
}

// Err returns nil if the server can serve clients and services, and otherwise the reason why
// not.
func (r *Readiness) Err() error {
	if !r.serving.Load() {
		return errors.New(r.NotServingReason())
	}
	if err := r.sources.Storage(); err != nil {
		return err
	}
	return cmp.Or(r.Outage(), r.sources.Replicas())
}

// Outage returns the reasons of Err for which connected clients are better off on another node.
func (r *Readiness) Outage() error {
	stale := r.ignoreDuringElection(r.sources.Caches())
	if lost, cause := r.sources.QuorumLoss(); cause != nil && lost >= ElectionGracePeriod {
		return fmt.Errorf("nothing has been stored for %v: %w", lost.Round(time.Second), cause)
	}
	return stale
}

// ignoreDuringElection suppresses err in a cluster until it has persisted for
// ElectionGracePeriod. It sees errors only at the times it is called.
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
