package adminclient

import (
	"context"

	"github.com/statuswire/statuswire/internal/auth/session"
)

// WhyToken explains why a login with the token would be accepted or refused now.
func (c *Client) WhyToken(ctx context.Context, token string) (session.Explanation, error) {
	return call[session.Explanation](ctx, c, "why", map[string]string{"token": token})
}
