package app

import (
	"context"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// verdicts is where the grants of browsers come from, and who looks at a token before
// that: our own callout, in the process; or the server, which asks somebody else's. Of
// that one nobody knows what it makes of a token.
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

// preview is what a user would be granted now.
func (a *App) grantPreviewer() func(context.Context, status.UserID, session.AccessRequest) (*session.Grant, error) {
	if a.opts.ExternalCallout {
		return func(context.Context, status.UserID, session.AccessRequest) (*session.Grant, error) {
			return nil, errExternalPreview()
		}
	}
	return a.callout.Preview
}
