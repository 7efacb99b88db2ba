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
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/status"
)

// startDemo creates the demo conversation, and starts its agent.
func (a *App) startDemo(ctx context.Context) error {
	if err := a.createDemoConversation(ctx, demo.Conversation); err != nil {
		return err
	}
	access, err := a.localAccess()
	if err != nil {
		return err
	}
	player := agent.New(access.URL, keys.ServiceFile(a.opts.DataDir), a.prepareDemoJob, a.log, access.Options()...)
	return a.steps.start(ctx, player, "stop the demo")
}

// prepareDemoJob waits until somebody has opened the page, because scripts expect the demo to have
// one conversation.
func (a *App) prepareDemoJob(ctx context.Context) error {
	select {
	case <-a.demoPageOpened:
		return a.createDemoConversation(ctx, demo.JobConversation)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (a *App) createDemoConversation(ctx context.Context, id status.ConversationID) error {
	err := a.conversations.Create(ctx, directory.Conversation{ID: id, Owner: demo.Owner})
	if err != nil && !errors.Is(err, directory.ErrExists) {
		return fmt.Errorf("create the demo conversation: %w", err)
	}
	return nil
}

// withDemoTokens adds the demo users' tokens, which only the server's own loopback listener may serve,
// and the file of the demo's job.
func (a *App) withDemoTokens(routes http.Handler) http.Handler {
	if !a.opts.Demo {
		return routes
	}
	tokens := httpapi.GetOnly(localOnly(demo.Tokens(a.keys.TokenSecret, a.opts.DataDir, a.consoleURL())))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/demo.json":
			tokens.ServeHTTP(w, r)
			return
		case r.URL.Path == demo.ExportPath:
			httpapi.GetOnly(http.HandlerFunc(demo.ServeExport)).ServeHTTP(w, r)
			return
		case r.URL.Path == "/" && r.Header.Get("Upgrade") == "": // the WebSocket has this path too
			pause.Wake(a.demoPageOpened)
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
