package app

import (
	"context"

	"github.com/statuswire/statuswire/internal/store/engine"
)

func (a *App) checkPowerLoss(ctx context.Context) error { return a.engine.CheckPowerCut(ctx, a.peers) }

// reloadRunsAfterPowerCut tells the owner of the runs about a new epoch. It may be a node that has
// been running all along.
func (a *App) reloadRunsAfterPowerLoss(context.Context) error {
	if a.engine.Clustered() && a.engine.ChangedEpoch() {
		a.runs.Reload()
	}
	return nil
}

// syncPurges keeps a deleted conversation's text from returning, perhaps to a new owner of its id.
func (a *App) syncPurges(ctx context.Context) error {
	if err := a.durable.Sync(ctx, engine.StreamStatus); err != nil {
		return err
	}
	return a.durable.Sync(ctx, engine.StreamRuns)
}
