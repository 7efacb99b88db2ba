package app

import (
	"context"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// loginAuthority returns the source of client grants and the token pre-validator. Both are the
// built-in callout by default. With an external callout, grants come through nats-server and
// there is no pre-validator, because that service's token rules are unknown.
func (a *App) loginAuthority() (access.Authorizer, access.TokenScreener) {
	if a.opts.ExternalCallout {
		return a.calloutConns, nil
	}
	return a.callout, a.callout
}

func errExternalPreview() error {
	return status.ErrBadRequest.Withf("only the authorization service knows what it would grant, because callout { external: true } is set: " +
		"query a connected user who has access to the conversation, or query that service")
}

// grantPreviewer returns a function that computes the grant a user would currently receive.
func (a *App) grantPreviewer() func(context.Context, status.UserID, session.AccessRequest) (*session.Grant, error) {
	if a.opts.ExternalCallout {
		return func(context.Context, status.UserID, session.AccessRequest) (*session.Grant, error) {
			return nil, errExternalPreview()
		}
	}
	return a.callout.Preview
}
