package app

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/status"
)

// This file connects trimming and the evidence of gaps. See ADR 0068.

const (
	// kindTrimming is the broadcast that says whether the leader's trimming is behind. A leader that is too
	// busy to repeat it is still behind, so it counts for trimmingLifetime.
	kindTrimming     = "trimming"
	trimmingLifetime = 2 * time.Second
	// kindTurns is the broadcast of streams.TrimmerOptions.OnTurns.
	kindTurns = "turns"
)

// startTrimmer returns intake.Options.LacksSpace.
func (a *App) startTrimmer() (lacksSpace func() bool) {
	a.trimmer = streams.StartTrimmer(streams.TrimmerOptions{
		MaxBytes:       a.engine.Retention().MaxBytes,
		LedStore:       a.engine.LedStatusStore,
		ConnectManager: func() (*nats.Conn, error) { return a.engine.Connect(natsconf.ComponentStreams) },
		ConnectReader:  func() (*nats.Conn, error) { return a.engine.Connect(natsconf.ComponentBroadcaster) },
		OnBehind:       func(isBehind bool) { a.peers.Tell(kindTrimming, isBehind) },
		OnTurns:        func() { a.peers.Tell(kindTurns, struct{}{}) },
		Logger:         a.log,
	})
	a.steps.add("stop trimming conversations", func(context.Context) error {
		a.trimmer.Stop()
		return nil
	})
	peers.Subscribe(a.peers, kindTurns, func(string, struct{}) { a.trimmer.CountRemoteTurns() })
	var toldAt atomic.Pointer[time.Time]
	toldAt.Store(new(time.Time))
	peers.Subscribe(a.peers, kindTrimming, func(_ string, isBehind bool) {
		var at time.Time
		if isBehind {
			at = time.Now()
		}
		toldAt.Store(&at)
	})
	return func() bool { return a.trimmer.IsBehind() || time.Since(*toldAt.Load()) < trimmingLifetime }
}

// beginningOf implements history.Beginnings. Only the built-in directory knows when a conversation was created.
func (a *App) beginningOf(ctx context.Context, c status.ConversationID, run string) (time.Time, error) {
	created := a.directoryBucket.CachedCreation(c)
	if run == "" && !created.IsZero() && a.conversations != nil && a.previousDirectory == "" {
		return created, nil
	}
	started, err := a.runs.EarliestStart(ctx, c, run)
	if started.IsZero() || run == "" && !created.IsZero() && created.Before(started) {
		return created, err
	}
	return started, err
}
