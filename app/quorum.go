package app

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/cluster/fence"
	"github.com/statuswire/statuswire/internal/cluster/quorum"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// initQuorumMonitor creates the quorum monitor if this node is part of a cluster.
func (a *App) initQuorumMonitor() {
	if a.engine.Clustered() {
		a.quorum = quorum.New(engine.StreamStatus, quorum.Options{
			OnLost:    func(until time.Time) { a.intake.StreamFailed(until) },
			OnElected: func() { a.intake.LeaderElected() },
			Missing:   a.engine.Missing,
			Logger:    a.log,
		})
	}
}

// startQuorum starts the quorum monitor. It must run after the intake, which it notifies
// of a lost quorum.
func (a *App) startQuorum(context.Context) error {
	if a.quorum == nil {
		return nil
	}
	nc, err := a.connect(natsconf.ComponentFanout)
	if err != nil {
		return err
	}
	if err := a.quorum.Start(nc); err != nil {
		return err
	}
	a.steps.add("stop watching the cluster", a.quorum.Stop)
	return nil
}

// startFencing makes the fan-out and the edge pause while this cluster node may have missed
// access changes.
func (a *App) startFencing(opts *fanout.Options) {
	if !a.engine.Clustered() {
		return
	}
	views := []fence.View{a.revocations, a.keyring}
	bucketDecidesAccess := a.externalDirectory == nil // with the kind token, a deletion ends links
	if bucketDecidesAccess {
		views = append(views, a.directoryBucket)
	}
	g := fence.Start(fence.Deps{Views: views, Contact: a.peers.Reach, OnFence: a.keyGuard.Doubt, Logger: a.log, RecheckClients: func(since time.Time) {
		if w := a.native.Load(); w != nil {
			w.DirectoryChanged(directory.Change{}) // also checks the revocations
		}
		if a.gatewayUp.Load() { // otherwise no client has logged in yet
			a.gateway.LookAgain(since, bucketDecidesAccess)
		}
	}})
	a.steps.add("stop fencing", g.Stop)
	opts.Await = g.Wait
	a.awaitAccessData = g.WaitGeneration
}
