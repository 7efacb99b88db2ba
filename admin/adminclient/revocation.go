package adminclient

import (
	"context"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/ops/adminrpc"
	"github.com/statuswire/statuswire/status"
)

// Block blocks the user on all nodes. The user's connections are closed with the request's message,
// and logins are rejected until Unblock.
func (c *Client) Block(ctx context.Context, r admin.BlockRequest) (revocation.Entry, error) {
	reply, err := adminrpc.Request[admin.RevocationResponse](ctx, c.caller(), "user.block", r)
	return reply.Revocation, err
}

// Unblock lifts a block. It reports whether the user was blocked.
func (c *Client) Unblock(ctx context.Context, user status.UserID) (bool, error) {
	reply, err := adminrpc.Request[admin.GivenBackResponse](ctx, c.caller(), "user.unblock", admin.BlockRequest{User: user})
	return reply.Was, err
}

// Revoke revokes tokens on all nodes and closes the connections that use them.
func (c *Client) Revoke(ctx context.Context, r revocation.Request) (revocation.Entry, error) {
	reply, err := adminrpc.Request[admin.RevocationResponse](ctx, c.caller(), "token.revoke", r)
	return reply.Revocation, err
}

// Restore undoes a revocation. It reports whether the revocation existed.
func (c *Client) Restore(ctx context.Context, tokens revocation.Tokens) (bool, error) {
	reply, err := adminrpc.Request[admin.GivenBackResponse](ctx, c.caller(), "token.restore", tokens)
	return reply.Was, err
}

// BlockedUsers returns all blocked users. It fetches all pages.
func (c *Client) BlockedUsers(ctx context.Context) ([]revocation.Entry, error) {
	return c.revocations(ctx, "user.list")
}

// RevokedTokens returns all token revocations. It fetches all pages.
func (c *Client) RevokedTokens(ctx context.Context) ([]revocation.Entry, error) {
	return c.revocations(ctx, "token.list")
}

func (c *Client) revocations(ctx context.Context, verb string) ([]revocation.Entry, error) {
	list := []revocation.Entry{}
	r := admin.RevocationsRequest{}
	for {
		var page admin.RevocationsResponse
		if err := c.caller().Call(ctx, verb, r, &page); err != nil {
			return nil, err
		}
		list = append(list, page.Revocations...)
		if !page.More || len(page.Revocations) == 0 {
			return list, nil
		}
		r.After = page.Revocations[len(page.Revocations)-1]
	}
}
