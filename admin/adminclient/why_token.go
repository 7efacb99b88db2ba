package adminclient

import (
	"context"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/ops/adminrpc"
)

// WhyToken explains why a login with the token would be accepted or refused now.
func (c *Client) WhyToken(ctx context.Context, token string) (session.Explanation, error) {
	return adminrpc.Request[session.Explanation](ctx, c.caller(), "why", map[string]string{"token": token})
}
