package app

import (
	"context"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// startMarks reads back how far the browsers of an earlier process were. The last
// marks are written when the browsers have been closed.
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

// expectBack opens what the browsers of an earlier process were subscribed to: they come
// back all at once. Without it they are served as well, each from the stream.
func (a *App) restoreSubscriptions(ctx context.Context) {
	if err := a.fanout.Restore(ctx, a.checkpoints.Places()); err != nil {
		a.log.Warn("failed to restore subscriptions from checkpoints; they will be opened when clients reconnect", "error", err)
	}
}
