package app

import (
	"cmp"
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/store/engine"
)

// kindCheckTimeout outlasts an election.
const kindCheckTimeout = 30 * time.Second

// checkDirectoryKind warns if directory.kind has changed. A failure, as on a full disk, does not stop the server.
func (a *App) checkDirectoryKind(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, kindCheckTimeout)
	defer cancel()
	if err := a.noteDirectoryKind(limited); err != nil && ctx.Err() == nil {
		a.log.Warn("failed to compare directory.kind with the stored one; the next start tries again", "error", err)
	}
	return ctx.Err()
}

func (a *App) noteDirectoryKind(ctx context.Context) error {
	recorded, hasStatuses, err := a.engine.DirectoryUse(ctx)
	if err != nil {
		return err
	}
	kind := cmp.Or(a.opts.Directory.Kind, external.KV)
	if recorded.Kind == string(kind) {
		a.directoryBucket.InUseSince(recorded.Since)
		return nil
	}
	builtIn, err := a.directoryBucket.List(ctx, "")
	if err != nil {
		return err
	}
	previous := external.PreviousKind(external.Kind(recorded.Kind), kind, len(builtIn) > 0, hasStatuses)
	if previous != kind {
		effects := external.DescribeChange(previous, a.opts.Directory, builtIn)
		a.log.Warn("directory.kind has changed", "from", string(previous), "to", string(kind), "effects", effects)
	}
	if recorded.Kind == "" && kind == external.KV { // the default needs no record
		return nil
	}
	use := engine.DirectoryUse{Kind: string(kind), Since: time.Now()}
	a.directoryBucket.InUseSince(use.Since)
	return a.engine.RecordDirectoryUse(ctx, use)
}
