package authcallout

import (
	"context"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// Verifier says whom an application's token speaks for. An *identity.TokenError
// is the token's fault and final; any other error counts as passing, and is
// logged, so it must not hold the token. Verify must give up when the context
// ends.
type Verifier interface {
	Verify(ctx context.Context, token string) (identity.Identity, error)
}

// Directory says who may see a conversation. An error counts as passing. Both must
// give up when the context ends.
type Directory interface {
	// Admits is true when the user may see the conversation, false when not or when
	// there is none.
	Admits(ctx context.Context, c status.ConversationID, u status.UserID) (bool, error)
	// OfUser is asked for connections to the server's own WebSocket listener only.
	OfUser(ctx context.Context, user status.UserID, limit int) ([]status.ConversationID, error)
}

// Revocations are what administrators have taken back.
type Revocations interface {
	// Current returns when what follows is not older than a moment, or with an error that
	// passes.
	Current(ctx context.Context) error
	// Blocked returns why the user is blocked, if that is so.
	Blocked(user status.UserID) (revocation.Entry, bool)
	// Revoked is true for a token of the user that counts no more. id is its claim jti,
	// issued its iat; both may be missing.
	Revoked(user status.UserID, id string, issued time.Time) bool
}

// Deps is what the service works with. All but XKey and Named are
// required.
type Deps struct {
	// ServerID is the public key of the server whose requests are answered. It is
	// asked with each request: another server may have taken the place of the first.
	ServerID func() string
	// Issuer is the account key that signs grants: auth_callout's issuer.
	Issuer nkeys.KeyPair
	// XKey is the curve key that requests are encrypted to: auth_callout's
	// xkey. Nil: requests are not encrypted, and one that is is not read.
	XKey nkeys.KeyPair
	// Sessions is where the gateway opens its links.
	Sessions  *session.Registry
	Verifier  Verifier
	Directory Directory
	// Revocations say which good tokens count no more. Nil: all count.
	Revocations Revocations
	// Named decides about clients with an nkey that nats.conf does not know. Nil:
	// there are no such keys.
	Named *NamedKeys
}
