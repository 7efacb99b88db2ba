package app

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/delivery/latest"
	"github.com/statuswire/statuswire/internal/runs/liveness"
	"github.com/statuswire/statuswire/status"
)

const (
	kindRunDelays   = "run-delays"
	kindRunsChanged = "runs-changed"
)

// runNodes implements runs.Nodes.
type runNodes struct {
	peers  *peers.Peers
	delays *liveness.Tracker
	latest *latest.Hub

	streamLag func(status.ConversationID) time.Duration
}

// newRunNodes also serves the calls of an owner on another node.
func (a *App) newRunNodes() runNodes {
	ctx, cancel := context.WithCancel(context.Background())
	a.steps.add("stop reporting delayed workers", func(context.Context) error {
		cancel()
		return nil
	})
	n := runNodes{peers: a.peers, latest: a.latest, delays: liveness.NewTracker(func() error { return a.awaitSubmissions(ctx) })}
	n.streamLag = a.externalStreamLag
	peers.Handle(a.peers, kindRunDelays, func(ctx context.Context, workers []liveness.Worker) (liveness.Report, error) {
		return n.localDelays(ctx, workers), nil
	})
	peers.Subscribe(a.peers, kindRunsChanged, func(_ string, ids []status.ConversationID) { n.latest.RunsChanged(ids) })
	a.peers.Met(func(string) { n.latest.RunsChanged(nil) }) // its broadcasts were lost meanwhile
	return n
}

// awaitSubmissions is the intake's Barrier, once there is an intake.
func (a *App) awaitSubmissions(ctx context.Context) error {
	if !a.intakeUp.Load() {
		return nil
	}
	return a.intake.Barrier(ctx)
}

// localDelays includes what the workers' conversations have waiting in an external stream.
func (n runNodes) localDelays(ctx context.Context, workers []liveness.Worker) liveness.Report {
	lags := make([]time.Duration, len(workers))
	for i, w := range workers {
		lags[i] = n.streamLag(w.Conversation)
	}
	report := n.delays.Report(ctx, workers)
	for i, lag := range lags {
		report.AddLag(i, lag)
	}
	return report
}

func (n runNodes) Delays(ctx context.Context, workers []liveness.Worker) (liveness.Report, bool) {
	report := n.localDelays(ctx, workers)
	replies, complete := peers.RequestAll[liveness.Report](ctx, n.peers, kindRunDelays, workers)
	for _, reply := range replies {
		report.Merge(reply.Value)
	}
	return report, complete
}

func (n runNodes) Changed(ids []status.ConversationID) {
	n.latest.RunsChanged(ids)
	n.peers.Tell(kindRunsChanged, ids)
}
