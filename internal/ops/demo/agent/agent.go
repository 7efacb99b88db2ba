// Package agent simulates an AI agent and a job in the conversations of package demo. It publishes
// like any service, over TCP with a broadcaster.Publisher.
package agent

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/engine"
)

// Agent plays runs until it is stopped.
type Agent struct {
	url, seedFile string
	tls           []nats.Option
	prepareJob    func(context.Context) error
	log           *slog.Logger
	nc            *nats.Conn
	tasks         lifecycle.Group
}

// New returns an agent that logs in to the NATS server at url with a service key. The jobs begin
// when prepareJob has returned, which must create their conversation.
func New(url, seedFile string, prepareJob func(context.Context) error, log *slog.Logger, tls ...nats.Option) *Agent {
	return &Agent{url: url, seedFile: seedFile, tls: tls, prepareJob: prepareJob, log: log}
}

// Start connects and begins the first run. The demo conversation must exist.
func (a *Agent) Start(context.Context) error {
	option, err := nats.NkeyOptionFromSeed(a.seedFile)
	if err != nil {
		return err
	}
	onError := nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
		a.log.Warn("the demo's connection failed", "error", err)
	})
	options := []nats.Option{option, onError, nats.Name("statuswire demo"), nats.MaxReconnects(-1), nats.Timeout(engine.HandshakeTimeout)}
	nc, err := nats.Connect(a.url, append(options, a.tls...)...)
	if err != nil {
		return fmt.Errorf("connect the demo publisher: %w", err)
	}
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
	if err != nil {
		nc.Close()
		return err
	}
	a.nc = nc
	a.repeat(playReply, publisher, runPause)
	isPrepared := false
	a.repeat(func(ctx context.Context, publisher *broadcaster.Publisher) error {
		if !isPrepared {
			if err := a.prepareJob(ctx); err != nil {
				return err
			}
			isPrepared = true
		}
		return playExport(ctx, publisher)
	}, publisher, exportPause)
	return nil
}

// story plays one run.
type story func(context.Context, *broadcaster.Publisher) error

// repeat plays a story until the agent stops. In a cluster, each node plays its own runs, so the
// demo survives the loss of any.
func (a *Agent) repeat(play story, publisher *broadcaster.Publisher, interval time.Duration) {
	ctx := a.tasks.Context()
	a.tasks.Go(func() {
		for {
			if err := play(ctx, publisher); err != nil && ctx.Err() == nil {
				a.log.Warn("the demo's run failed", "error", err)
			}
			if !pause.For(ctx.Done(), interval) {
				return
			}
		}
	})
}

// Stop ends the runs and waits for their last statuses.
func (a *Agent) Stop(context.Context) error {
	giveUp := time.AfterFunc(endRunTimeout, a.nc.Close) // a job would wait for a cluster without a quorum
	defer giveUp.Stop()
	a.tasks.Stop()
	a.nc.Close()
	return nil
}
