package adminclient

import (
	"context"

	"github.com/statuswire/statuswire/internal/auth/session"
)

// WhyToken explains why a login with the token would be accepted or refused now.
func (c *Client) WhyToken(ctx context.Context, token string) (session.Explanation, error) {
	var answer session.Explanation
	err := c.ask(ctx, "why", map[string]string{"token": token}, &answer)
	return answer, err
}
