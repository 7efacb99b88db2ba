package app

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/ops/demo"
	"github.com/statuswire/statuswire/internal/ops/demo/agent"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

// startDemo creates the demo conversation, and starts its agent.
func (a *App) startDemo(ctx context.Context) error {
	err := a.conversations.Create(ctx, directory.Conversation{ID: demo.Conversation, Owner: demo.Owner})
	if err != nil && !errors.Is(err, directory.ErrExists) {
		return fmt.Errorf("create the demo conversation: %w", err)
	}
	return a.steps.start(ctx, agent.New(a.engine.ClientURL(), keys.ServiceFile(a.opts.DataDir), a.log), "stop the demo")
}

// withDemoTokens adds the demo users' tokens, which only the server's own loopback listener may serve.
func (a *App) withDemoTokens(routes http.Handler) http.Handler {
	if !a.opts.Demo {
		return routes
	}
	tokens := httpapi.GetOnly(localOnly(demo.Tokens(a.keys.TokenSecret, a.opts.DataDir, a.consoleURL())))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/demo.json" {
			tokens.ServeHTTP(w, r)
			return
		}
		routes.ServeHTTP(w, r)
	})
}

// consoleURL returns the console's address, or "" if there is no admin listener to serve it.
func (a *App) consoleURL() string {
	if a.adminAddr == nil {
		return ""
	}
	return a.adminURL("") + "/console/"
}
