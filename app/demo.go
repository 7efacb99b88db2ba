package app

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/ops/demo"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/store/engine"
)

// demoRun simulates an agent run in the demo conversation. It publishes like any service, over
// TCP with the service key.
type demoRun struct {
	app   *App
	nc    *nats.Conn
	tasks lifecycle.Group
}

func newDemo(a *App) *demoRun { return &demoRun{app: a} }

func (d *demoRun) start(ctx context.Context) error {
	err := d.app.conversations.Create(ctx, directory.Conversation{ID: demo.Conversation, Owner: demo.Owner})
	if err != nil && !errors.Is(err, directory.ErrExists) {
		return fmt.Errorf("create the demo conversation: %w", err)
	}
	option, err := nats.NkeyOptionFromSeed(keys.ServiceFile(d.app.opts.DataDir))
	if err != nil {
		return err
	}
	nc, err := nats.Connect(d.app.engine.ClientURL(), option, nats.Name("statuswire demo"), nats.MaxReconnects(-1), nats.Timeout(engine.HandshakeTimeout),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			d.app.log.Warn("the demo's connection failed", "error", err)
		}))
	if err != nil {
		return fmt.Errorf("connect the demo publisher: %w", err)
	}
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
	if err != nil {
		nc.Close()
		return err
	}
	d.nc = nc
	runCtx := d.tasks.Context()
	d.tasks.Go(func() {
		playReplies(runCtx, publisher, func(err error) { d.app.log.Warn("the demo's run failed", "error", err) })
	})
	return nil
}

// consoleURL returns the console's address, or "" if there is no admin listener to serve it.
func (a *App) consoleURL() string {
	if a.adminAddr == nil {
		return ""
	}
	return a.adminURL("") + "/console/"
}

// stop ends the run and waits for its last status.
func (d *demoRun) stop(context.Context) error {
	d.tasks.Stop()
	d.nc.Close()
	return nil
}
