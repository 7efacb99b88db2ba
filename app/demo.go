package app

import (
	"context"
	"errors"
	"fmt"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/ops/demo"
	"github.com/statuswire/statuswire/internal/ops/demo/agent"
	"github.com/statuswire/statuswire/internal/platform/keys"
)

// startDemo creates the demo conversation, and starts its agent.
func (a *App) startDemo(ctx context.Context) error {
	err := a.conversations.Create(ctx, directory.Conversation{ID: demo.Conversation, Owner: demo.Owner})
	if err != nil && !errors.Is(err, directory.ErrExists) {
		return fmt.Errorf("create the demo conversation: %w", err)
	}
	return a.steps.start(ctx, agent.New(a.engine.ClientURL(), keys.ServiceFile(a.opts.DataDir), a.log), "stop the demo")
}

// consoleURL returns the console's address, or "" if there is no admin listener to serve it.
func (a *App) consoleURL() string {
	if a.adminAddr == nil {
		return ""
	}
	return a.adminURL("") + "/console/"
}
