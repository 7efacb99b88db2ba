package app

import (
	"context"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// startCheckpoints loads the client positions saved by the previous process. The final
// checkpoints are written after the clients have been disconnected.
func (a *App) startCheckpoints(ctx context.Context) error {
	nc, err := a.connect(natsconf.ComponentCheckpoints)
	if err != nil {
		return err
	}
	opts := a.opts.Marks
	opts.Logger = a.log
	if a.checkpoints, err = checkpoint.New(opts); err != nil {
		return err
	}
	if a.checkpointKeeper, err = checkpoint.NewKeeper(nc, engine.StreamCheckpoints, a.engine.Node(), a.checkpoints); err != nil {
		return err
	}
	if err := a.steps.start(ctx, a.checkpointKeeper, "write checkpoints"); err != nil {
		return err
	}
	a.restoreSubscriptions(ctx)
	return nil
}

// restoreSubscriptions opens the topics that the previous process's clients subscribed to,
// because they all reconnect at once. If it fails, each client is served from the stream
// instead.
func (a *App) restoreSubscriptions(ctx context.Context) {
	if err := a.fanout.Restore(ctx, a.checkpoints.Places()); err != nil {
		a.log.Warn("failed to restore subscriptions from checkpoints; they will be opened when clients reconnect", "error", err)
	}
}
