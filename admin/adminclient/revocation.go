package adminclient

import (
	"context"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/status"
)

// Block blocks the user, on all nodes: connections are closed with the reason and logins
// are refused until Unblock.
func (c *Client) Block(ctx context.Context, user status.UserID, reason string) (revocation.Entry, error) {
	reply, err := ask[admin.RevocationResponse](ctx, c, "user.block", admin.BlockRequest{User: user, Reason: reason})
	return reply.Revocation, err
}

// Unblock ends that. It is false for a user who was not blocked.
func (c *Client) Unblock(ctx context.Context, user status.UserID) (bool, error) {
	reply, err := ask[admin.GivenBackResponse](ctx, c, "user.unblock", admin.BlockRequest{User: user})
	return reply.Was, err
}

// Revoke has tokens count no more, on all nodes: connections that have logged in with
// them are closed.
func (c *Client) Revoke(ctx context.Context, r revocation.Request) (revocation.Entry, error) {
	reply, err := ask[admin.RevocationResponse](ctx, c, "token.revoke", r)
	return reply.Revocation, err
}

// Restore undoes that. It is false when there is nothing to undo.
func (c *Client) Restore(ctx context.Context, tokens revocation.Tokens) (bool, error) {
	reply, err := ask[admin.GivenBackResponse](ctx, c, "token.restore", tokens)
	return reply.Was, err
}

// BlockedUsers returns all users who are blocked. It asks for as many pages as there are.
func (c *Client) BlockedUsers(ctx context.Context) ([]revocation.Entry, error) {
	return c.revocations(ctx, "user.list")
}

// RevokedTokens returns likewise what is revoked of tokens.
func (c *Client) RevokedTokens(ctx context.Context) ([]revocation.Entry, error) {
	return c.revocations(ctx, "token.list")
}

func (c *Client) revocations(ctx context.Context, verb string) ([]revocation.Entry, error) {
	list := []revocation.Entry{}
	r := admin.RevocationsRequest{}
	for {
		var page admin.RevocationsResponse
		if err := c.caller.Call(ctx, verb, r, &page); err != nil {
			return nil, err
		}
		list = append(list, page.Revocations...)
		if !page.More || len(page.Revocations) == 0 {
			return list, nil
		}
		r.After = page.Revocations[len(page.Revocations)-1]
	}
}
