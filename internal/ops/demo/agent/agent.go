// Package agent simulates an AI agent in the conversation of package demo. It publishes like any
// service, over TCP with a broadcaster.Publisher.
package agent

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/store/engine"
)

// Agent plays runs until it is stopped.
type Agent struct {
	url, seedFile string
	log           *slog.Logger
	nc            *nats.Conn
	tasks         lifecycle.Group
}

// New returns an agent that logs in to the NATS server at url with a service key.
func New(url, seedFile string, log *slog.Logger) *Agent {
	return &Agent{url: url, seedFile: seedFile, log: log}
}

// Start connects and begins the first run. The demo conversation must exist.
func (a *Agent) Start(context.Context) error {
	option, err := nats.NkeyOptionFromSeed(a.seedFile)
	if err != nil {
		return err
	}
	nc, err := nats.Connect(a.url, option, nats.Name("statuswire demo"), nats.MaxReconnects(-1), nats.Timeout(engine.HandshakeTimeout),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			a.log.Warn("the demo's connection failed", "error", err)
		}))
	if err != nil {
		return fmt.Errorf("connect the demo publisher: %w", err)
	}
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
	if err != nil {
		nc.Close()
		return err
	}
	a.nc = nc
	runCtx := a.tasks.Context()
	a.tasks.Go(func() {
		playReplies(runCtx, publisher, func(err error) { a.log.Warn("the demo's run failed", "error", err) })
	})
	return nil
}

// Stop ends the run and waits for its last status.
func (a *Agent) Stop(context.Context) error {
	a.tasks.Stop()
	a.nc.Close()
	return nil
}
