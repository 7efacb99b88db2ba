package keyguard

import (
	"context"
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	retryDelay    = 50 * time.Millisecond
	maxWait       = 5 * time.Second
	probeInterval = 200 * time.Millisecond
	probeTimeout  = 700 * time.Millisecond
)

var (
	errStale  = errors.New("this node was stalled or partitioned and has not reloaded the keys yet")
	errFenced = status.ErrUnavailable.Withf("%v: publish again with the same id", errStale)
)

// stalePeriod is a period in which this node may have missed a revocation.
type stalePeriod struct {
	inContact bool
	ctx       context.Context // canceled when the period ends or is replaced
	cancel    context.CancelFunc
}

// Doubt tells the guard that this node may have missed a revocation. If the node is in contact
// with a majority, it catches up in the background; otherwise it stays fenced until the next
// call. Doubt does not block.
func (g *Guard) Doubt(inContact bool) {
	d := g.newStalePeriod(inContact)
	if previous := g.stale.Swap(d); previous != nil {
		previous.cancel()
	}
	if inContact {
		g.tasks.Go(func() { g.catchUp(d) })
	}
}

func (g *Guard) newStalePeriod(inContact bool) *stalePeriod {
	d := &stalePeriod{inContact: inContact}
	d.ctx, d.cancel = context.WithCancel(g.tasks.Context())
	return d
}

// Watch detects when this node can reach a majority but not the leader of the keys bucket.
// peerUnreachable reports whether a running data node is unreachable. An ordinary election does
// not stop publishers, because nothing can be revoked during one. Watch returns immediately and
// runs until Stop.
func (g *Guard) Watch(peerUnreachable func() bool) {
	g.tasks.Go(func() {
		for pause.For(g.tasks.Done(), probeInterval) {
			if !peerUnreachable() || g.reachesLeader() || !peerUnreachable() {
				continue
			}
			d := g.newStalePeriod(true)
			if g.stale.CompareAndSwap(nil, d) {
				g.catchUp(d)
			}
			d.cancel()
		}
	})
}

// reachesLeader needs the watch too. A node that cannot reach this one acknowledges revocations
// without it, so reading them from the leader with the next probe would be too late.
func (g *Guard) reachesLeader() bool {
	ctx, cancel := context.WithTimeout(g.tasks.Context(), probeTimeout)
	defer cancel()
	return g.deps.Ring.ConfirmWatch(ctx) == nil
}

func (g *Guard) catchUp(d *stalePeriod) {
	defer d.cancel()
	for g.deps.Ring.ConfirmWatch(d.ctx) != nil {
		if !pause.For(d.ctx.Done(), retryDelay) {
			return
		}
	}
	g.sweep()
	g.stale.CompareAndSwap(d, nil)
}

// Fault returns an error while a revoked key may still be publishing to this node over NATS.
// Ordinarily it costs one atomic load.
func (g *Guard) Fault() error {
	if g.stale.Load() != nil && len(*g.publishers.Load()) > 0 {
		return errStale
	}
	return nil
}

func (g *Guard) checkFence() *status.Error {
	if g.Fault() != nil {
		return errFenced
	}
	return nil
}

// Await returns nil once this node has missed no revocation. It waits while the node is
// catching up, but not while it is partitioned.
func (g *Guard) Await(ctx context.Context) error {
	d := g.stale.Load()
	if d == nil {
		return nil
	}
	if d.inContact {
		select {
		case <-d.ctx.Done():
		case <-ctx.Done():
		case <-time.After(maxWait):
		}
	}
	if g.stale.Load() != nil {
		return errStale
	}
	return nil
}
