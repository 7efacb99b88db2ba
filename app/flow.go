package app

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// kindPressure is the broadcast of a node whose fan-out is behind.
	kindPressure = "pressure"
	// clusterInFlight replaces the intake's default, to cover the round trips of replication.
	clusterInFlight = 1024
	// discardCheckInterval is shorter than it takes to read a full buffer of the NATS server.
	discardCheckInterval = 20 * time.Millisecond
)

// startFlowControl connects the intake's overload handling (ADR 0037) to the other components.
func (a *App) startFlowControl(opts *intake.Options) {
	var tasks lifecycle.Group
	opts.LacksSpace = a.startTrimmer()
	a.followDelivery(&tasks, opts)
	a.logDiscards(&tasks, opts)
	a.steps.add("stop flow control", func(context.Context) error {
		tasks.Stop()
		return nil
	})
}

// followDelivery makes the intake slow publishers down when the fan-out of any node is behind.
func (a *App) followDelivery(tasks *lifecycle.Group, opts *intake.Options) {
	local := a.fanout.Queued
	if own := opts.Undelivered; own != nil { // of a program that embeds the server
		local = func() int { return max(a.fanout.Queued(), own()) }
	}
	opts.Undelivered = local
	if !a.engine.Clustered() {
		return
	}
	if opts.MaxInFlight == 0 {
		opts.MaxInFlight = clusterInFlight
	}
	opts.Undelivered = func() int { return max(local(), a.pressure.Remote()) }
	peers.Subscribe(a.peers, kindPressure, func(_ string, queued int) { a.pressure.Receive(queued) })
	tasks.Go(func() {
		a.pressure.Run(tasks.Done(), a.fanout.Queued, func(queued int) { a.peers.Tell(kindPressure, queued) })
	})
}

// logDiscards logs when statuses may be lost before the intake can read them.
func (a *App) logDiscards(tasks *lifecycle.Group, opts *intake.Options) {
	nc := opts.Submissions
	backlog := make(chan struct{}, 1)
	opts.OnBacklog = func() { pause.Wake(backlog) }
	tasks.Go(func() {
		for pause.For(tasks.Done(), discardCheckInterval) {
			select {
			case <-backlog:
			case <-tasks.Done():
				return
			}
			if id, err := nc.GetClientID(); err == nil && a.engine.FarBehind(id) {
				a.log.Error("overloaded: the NATS server may be discarding statuses that arrive faster than they can be read; limit each publisher's unacknowledged statuses")
				pause.For(tasks.Done(), time.Second)
			}
		}
	})
}
