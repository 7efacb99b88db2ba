package app

import (
	"cmp"
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/store/engine"
)

// kindCheckTimeout outlasts an election.
const kindCheckTimeout = 30 * time.Second

func (a *App) directoryKind() external.Kind { return cmp.Or(a.opts.Directory.Kind, external.KV) }

// checkDirectoryKind warns if directory.kind has changed. A failure, as on a full disk, does not stop the server.
func (a *App) checkDirectoryKind(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, kindCheckTimeout)
	defer cancel()
	use, err := a.noteDirectoryKind(limited)
	if err != nil && ctx.Err() == nil {
		a.log.Warn("failed to compare directory.kind with the stored one; the next start tries again", "error", err)
	}
	a.directoryBucket.InUseSince(use.Since)
	a.previousDirectory = external.Kind(use.Previous)
	return ctx.Err()
}

// noteDirectoryKind returns the use that applies from now on, also if it could not be stored.
func (a *App) noteDirectoryKind(ctx context.Context) (engine.DirectoryUse, error) {
	kind := a.directoryKind()
	recorded, hasStatuses, err := a.engine.DirectoryUse(ctx)
	if err != nil || recorded.Kind == string(kind) {
		return recorded, err
	}
	use := engine.DirectoryUse{Kind: string(kind), Previous: recorded.Kind}
	if use.Previous != "" {
		use.Since = time.Now()
	}
	builtIn, err := a.directoryBucket.List(ctx, "")
	if err != nil {
		return use, err
	}
	change := external.Change{Recorded: external.Kind(recorded.Kind), To: a.opts.Directory, BuiltIn: builtIn, HasStatuses: hasStatuses}
	for _, effect := range change.Effects() {
		loglimit.Always(a.log).Warn("directory.kind has changed to " + string(kind) + ": " + effect)
	}
	return use, a.engine.RecordDirectoryUse(ctx, use)
}
