package app

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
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
