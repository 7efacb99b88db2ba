package app

import (
	"context"
	"maps"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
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
	a.checkpoints.UseCluster(a.lease.Load().AwaitMajority)
	if a.checkpointKeeper, err = checkpoint.NewKeeper(nc, engine.StreamCheckpoints, a.engine.Node(), a.checkpoints, a.peers.Detours); err != nil {
		return err
	}
	if err := a.steps.start(ctx, a.checkpointKeeper, "write checkpoints"); err != nil {
		return err
	}
	if nc.ConnectedClusterName() == "" { // in a cluster, clients move to the other nodes
		a.steps.add("save the subscribed subjects", a.saveSubscriptions)
	}
	a.restoreSubscriptions(ctx)
	return nil
}

// saveSubscriptions runs after the clients have been disconnected, which has left their topics idle.
func (a *App) saveSubscriptions(ctx context.Context) error {
	if err := a.checkpointKeeper.SaveSubjects(ctx, a.fanout.IdleSubjects()); err != nil {
		a.log.Warn("failed to save the subscribed subjects; they will be opened when clients reconnect", "error", err)
	}
	return nil
}

// restoreSubscriptions opens the topics that the previous process's clients subscribed to,
// because they all reconnect at once. If it fails, each client is served from the stream
// instead.
func (a *App) restoreSubscriptions(ctx context.Context) {
	positions := map[string]streampos.Position{}
	for _, subject := range a.checkpointKeeper.TakeSavedSubjects() {
		positions[subject] = streampos.Position{} // its cache begins with the next status
	}
	maps.Copy(positions, a.checkpoints.Places())
	if err := a.fanout.Restore(ctx, positions); err != nil {
		a.log.Warn("failed to restore subscriptions from checkpoints; they will be opened when clients reconnect", "error", err)
	}
}
