package app

import (
	"context"
	"path/filepath"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// resumeRestore puts back the data that a restore was replacing when the previous process
// exited.
func (a *App) resumeRestore(ctx context.Context) error {
	resumed, err := backup.Resume(ctx, a.restoreDir(), a.engine.Connect, loglimit.Always(a.log))
	if resumed {
		a.compactClusterMetadata(ctx)
	}
	return err
}

func (a *App) restoreDir() string { return filepath.Join(a.opts.DataDir, "restore") }

// startBackup starts the backup and restore service.
func (a *App) startBackup(ctx context.Context) error {
	deps := backup.Deps{Issuer: a.keys.Issuer, Authorize: a.keyGuard.PermitNamed, Audit: a.audit, OnReplacing: a.storage.SetReplacing, OpenRuns: a.runs.OpenRecords, UnloadRuns: a.runs.Reload, OnRestored: a.onRestored, Sync: a.durable.SyncRestored}
	a.serveRestores()
	var err error
	if deps.Status, err = a.connect(natsconf.ComponentBackup); err != nil {
		return err
	}
	if deps.State, err = a.connect(natsconf.ComponentStateBackup); err != nil {
		return err
	}
	service, err := backup.New(deps, backup.Options{
		Dir:          a.restoreDir(),
		Version:      serviceVersion(),
		MarkerPeriod: a.markerPeriod(),
		Logger:       loglimit.Always(a.log), // not rate-limited: only operators can trigger it
	})
	if err != nil {
		return err
	}
	return a.steps.start(ctx, service, "stop the backup service")
}

// onRestored makes the components reload their state from the streams. A node that does not get the
// request notices the restore within a second.
func (a *App) onRestored(ctx context.Context) {
	a.forgetStatuses()
	peers.Request[struct{}](ctx, a.peers, kindRestored, struct{}{})
	a.runs.Reload()
	a.awaitReloads()
	a.compactClusterMetadata(ctx)
}

func (a *App) compactClusterMetadata(ctx context.Context) {
	if err := a.engine.ForgetPast(ctx); err != nil {
		a.log.Warn("failed to compact cluster metadata; a node that joins with an empty data directory within a minute may need a restart", "error", err)
	}
}
