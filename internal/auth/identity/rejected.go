package identity

import (
	"context"

	"github.com/statuswire/statuswire/status"
)

type rejectedUserKey struct{}

// WithRejectedUser makes Verify store the user of a token that it rejects although the signature is valid.
// That is for the audit log. Verify's results never contain any part of a rejected token.
func WithRejectedUser(ctx context.Context, user *status.UserID) context.Context {
	return context.WithValue(ctx, rejectedUserKey{}, user)
}

func noteRejectedUser(ctx context.Context, user status.UserID) {
	if to, isWanted := ctx.Value(rejectedUserKey{}).(*status.UserID); isWanted {
		*to = user
	}
}
