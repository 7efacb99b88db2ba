package app

import (
	"context"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/nativeconn"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// startNativeWatcher starts disconnecting the clients of nats-server's own WebSocket listener that
// lose access. With an external callout, this server does not know who they are.
func (a *App) startNativeWatcher(ctx context.Context) error {
	if !a.opts.Callout.NativeWebSocket || a.opts.ExternalCallout {
		return nil
	}
	w := nativeconn.New(nativeconn.Deps{
		Directory: a.links, Revocations: a.revocations, Connections: a.engine, IsDirectoryExternal: a.externalDirectory != nil, Logger: a.log,
	})
	a.native.Store(w)
	return a.steps.start(ctx, w, "stop watching native WebSocket clients")
}

// identifyNative implements edge.Deps.Identify.
func (a *App) identifyNative(ctx context.Context, token string) (status.UserID, error) {
	user, denial := a.callout.CheckToken(identity.WithoutKeyFetchWait(ctx), token)
	switch {
	case denial == nil:
		return user, nil
	case denial.Final:
		return "", status.ErrUnauthorized.Withf("%s", denial.Reason)
	}
	return "", status.ErrUnavailable.Withf("%s", denial.Reason)
}

// claimOf returns the conversations that a user's token lists. An invalid token, or a link's, has none.
func (a *App) claimOf(ctx context.Context, token string) credential.Conversations {
	id, _ := a.verifier.Verify(identity.WithoutKeyFetchWait(ctx), token)
	return id.Conversations
}
