package app

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/fanout/historyadapter"
)

// Every node has copies of statuses in memory, and must not serve those that a restore has undone.

const kindRestored = "restored"

// segmentBypass is longer than a history reader keeps its shared segments.
const segmentBypass = 5 * time.Second

func (a *App) serveRestores() {
	peers.Handle(a.peers, kindRestored, func(context.Context, struct{}) (struct{}, error) {
		a.forgetStatuses()
		return struct{}{}, nil
	})
}

// forgetStatuses makes this node read the statuses from the stream again.
func (a *App) forgetStatuses() {
	now := time.Now()
	a.restoredAt.Store(&now)
	a.fanout.Forget("") // also if the stream has no leader yet, and so no state to check
	a.fanout.CheckEpoch()
}

// wasJustRestored reports whether a history reader's shared segments may precede a restore.
func (a *App) wasJustRestored() bool {
	at := a.restoredAt.Load()
	return at != nil && time.Since(*at) < segmentBypass
}

// restoreReader also reports the stream's creation time, by which the fan-out notices a restore.
type restoreReader struct{ historyadapter.StreamReader }

// State implements fanout.StreamReader.
func (r restoreReader) State(ctx context.Context) (fanout.StreamState, error) {
	s, err := r.Reader.State(ctx)
	return fanout.StreamState{Epoch: s.Epoch, First: s.First, Last: s.Last, PerSubject: s.PerSubject, Created: s.Created}, err
}
