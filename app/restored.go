package app

import (
	"context"

	"github.com/statuswire/statuswire/internal/cluster/peers"
)

// Every node has copies of statuses in memory, and must not serve those that a restore has undone.

const kindRestored = "restored"

func (a *App) serveRestores() {
	peers.Handle(a.peers, kindRestored, func(context.Context, struct{}) (struct{}, error) {
		a.forgetStatuses()
		return struct{}{}, nil
	})
}

// forgetStatuses makes this node read the statuses from the stream again.
func (a *App) forgetStatuses() {
	a.fanout.Forget("") // also if the stream has no leader yet, and so no state to check
	a.fanout.CheckEpoch()
	a.latest.Restored()
}
