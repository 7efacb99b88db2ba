package adminservice

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/status"
)

// showUser returns the handler that reports a user's block and revoked tokens.
func showUser(list Revocations) func(context.Context, []byte) (any, error) {
	return func(_ context.Context, data []byte) (any, error) {
		var r struct {
			User status.UserID `json:"user"`
		}
		if err := parse(data, &r); err != nil {
			return nil, err
		}
		if _, err := status.ParseUserID(string(r.User)); err != nil {
			return nil, admin.ErrBadRequest.Withf("%s", err)
		}
		reply := struct {
			User          status.UserID     `json:"user"`
			Block         *revocation.Entry `json:"block,omitempty"`
			RevokedBefore time.Time         `json:"tokens_revoked_before,omitzero"`
		}{User: r.User, RevokedBefore: list.IssuedAtCutoff(r.User).UTC()}
		if block, ok := list.Blocked(r.User); ok {
			reply.Block = &block
		}
		return reply, nil
	}
}
