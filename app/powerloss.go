package app

import (
	"context"

	"github.com/statuswire/statuswire/internal/store/engine"
)

func (a *App) checkPowerLoss(ctx context.Context) error {
	key, err := a.keys.Issuer.Seed()
	if err != nil {
		return err
	}
	return a.engine.CheckPowerCut(ctx, a.peers, key)
}

// reloadRunsAfterPowerLoss notifies the owner of the runs of lost writes, now and when a client reveals
// them. The owner may be a node that never went down.
func (a *App) reloadRunsAfterPowerLoss(context.Context) error {
	if a.engine.Clustered() && a.engine.RecordedLoss() {
		a.runs.Reload()
	}
	a.engine.WatchForCopy(a.runs.Reload)
	return nil
}

// syncPurges flushes purges to disk, so that a deleted conversation's text cannot reappear,
// possibly for a new owner of its id.
func (a *App) syncPurges(ctx context.Context) error {
	if err := a.durable.Sync(ctx, engine.StreamStatus); err != nil {
		return err
	}
	return a.durable.Sync(ctx, engine.StreamRuns)
}
