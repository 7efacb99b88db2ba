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

// Verifier verifies an application's token and returns its identity. An *identity.TokenError
// means that the token is invalid and causes a permanent denial. Any other error is treated as
// transient and is logged, so it must not contain the token. Verify must return when the
// context is done.
type Verifier interface {
	Verify(ctx context.Context, token string) (identity.Identity, error)
}

// Directory decides which users may access a conversation. Errors are treated as transient.
// Both methods must return when the context is done.
type Directory interface {
	// Admits reports whether the user may access the conversation. It returns false if the
	// conversation does not exist.
	Admits(ctx context.Context, c status.ConversationID, u status.UserID) (bool, error)
	// OfUser lists the user's conversations. It is called only for connections to nats-server's
	// own WebSocket listener.
	OfUser(ctx context.Context, user status.UserID, limit int) ([]status.ConversationID, error)
}

// Revocations reports the users and tokens that administrators have blocked or revoked.
type Revocations interface {
	// Current waits until Blocked and Revoked are up to date. Its errors are transient.
	Current(ctx context.Context) error
	// Blocked reports whether the user is blocked, and returns the entry with the reason.
	Blocked(user status.UserID) (revocation.Entry, bool)
	// Revoked reports whether the user's token is revoked. id and issued are its jti and iat
	// claims; either may be zero.
	Revoked(user status.UserID, id string, issued time.Time) bool
}

// NativeClients disconnects the clients of nats-server's own WebSocket listener that lose access.
type NativeClients interface {
	// Generation counts the changes of access so far.
	Generation() uint64
	// Add reports a granted login, with the Generation from before the decision.
	Add(client session.Key, id identity.Identity, granted []status.ConversationID, generation uint64)
}

// Deps holds the dependencies of a Service. XKey, Revocations, IsCutOff, Named and Native are optional.
type Deps struct {
	// ServerID returns the public key of the server whose requests are handled. It is called
	// for every request, because the key changes when the server is restarted.
	ServerID func() string
	// Issuer is the account key that signs grants: auth_callout's issuer.
	Issuer nkeys.KeyPair
	// XKey is the curve key that requests are encrypted to: auth_callout's xkey. If nil,
	// requests must be unencrypted, and encrypted ones are ignored.
	XKey nkeys.KeyPair
	// Sessions is where the gateway registers its callout connections.
	Sessions  *session.Registry
	Verifier  Verifier
	Directory Directory
	// Revocations rejects tokens that are valid but revoked. If nil, no token is revoked.
	Revocations Revocations
	// IsCutOff reports whether other nodes may be making changes that cannot reach this one. A blocked
	// user is then told to retry, because the block may have been lifted. It must not block.
	IsCutOff func() bool
	// Named authorizes clients whose nkey is not listed in nats.conf. If nil, named keys are
	// disabled.
	Named *NamedKeys
	// Native is told of each login on nats-server's own WebSocket listener. If nil, such a
	// connection lasts until its grant expires.
	Native NativeClients
}
