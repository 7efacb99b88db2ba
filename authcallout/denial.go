package authcallout

import (
	"context"
	"errors"
	"fmt"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// Cause is the kind of a denial, for counting and audit. Its values are stable.
type Cause string

// Denial causes.
const (
	CauseToken        Cause = "token"            // the token is missing, expired or forged
	CauseRevoked      Cause = "revoked"          // the user is blocked or the token is revoked
	CauseConversation Cause = "conversation"     // the user may not join the conversation
	CauseNoLink       Cause = "no_link"          // the connection did not come through the gateway
	CauseKey          Cause = "key"              // the nkey is unknown or its signature is invalid
	CauseIdentity     Cause = "identity_failed"  // the token could not be checked
	CauseDirectory    Cause = "directory_failed" // the directory did not respond
	CauseTimeout      Cause = "timeout"          // the verifier or the directory timed out
	CauseQueueFull    Cause = "queue_full"       // too many concurrent logins
	CauseGivenUp      Cause = "given_up"         // the gateway stopped waiting for the decision
	CauseInternal     Cause = "internal"         // an internal error
	CauseRefused      Cause = "refused"          // denied by an external auth callout
)

// denialOf maps a request's error to the denial sent to the client. Clients see only the texts
// in this function and those of identity.TokenError; the error itself is only logged.
func denialOf(err error) (session.Denial, Cause) {
	var token *identity.TokenError
	var accessDenied *accessDeniedError
	var blocked *blockedError
	var revoked *revokedError
	switch {
	case errors.As(err, &token):
		// The reason is safe to reveal: it is a fixed text about a token that the client can
		// read anyway. Permanent, because the same token will fail again.
		rejected, _ := errors.AsType[rejectedTokenError](err)
		return session.Denial{Reason: token.Reason, Final: true, BadToken: !token.Signed, User: rejected.user}, CauseToken

	case errors.As(err, &blocked):
		// The operator wrote the reason for the user, so it is safe to reveal.
		return session.Denial{Reason: clienterr.ReasonBlocked(blocked.message), Final: true, User: blocked.user}, CauseRevoked

	case errors.As(err, &revoked):
		// Does not reveal why the token was revoked.
		return session.Denial{Reason: revoked.reason, Final: true, User: revoked.user}, CauseRevoked

	case errors.As(err, &accessDenied):
		// Does not reveal whether the conversation exists. Permanent even if the conversation
		// is about to be created, because the client can request it later with SUB.
		return session.Denial{Reason: status.NotTheirs(string(accessDenied.id)), Final: true}, CauseConversation

	case errors.Is(err, errNotFromGateway):
		// The token was not checked, so this reveals nothing about its validity.
		return session.Denial{Reason: "this token is for browsers: connect through the WebSocket endpoint", Final: true}, CauseNoLink

	case errors.Is(err, errUnknownKey), errors.Is(err, errBadSignature), errors.Is(err, errKeyWrongListener):
		// This text reaches only the audit log, because nats-server gives NATS clients no
		// reason. It does not distinguish the three errors.
		return session.Denial{Reason: "this key is unknown, was revoked, or did not sign the server's nonce", Final: true}, CauseKey

	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		// Does not reveal which dependency is slow, or that the service is stopping.
		return session.Denial{Reason: "the authorization took too long: try again"}, CauseTimeout

	case errors.Is(err, errVerifier):
		// Does not reveal the verifier's address or error.
		return session.Denial{Reason: "the token cannot be checked at the moment: try again"}, CauseIdentity

	case errors.Is(err, errDirectory):
		// Does not reveal the directory's address or error.
		return session.Denial{Reason: "access cannot be checked at the moment: try again"}, CauseDirectory

	case errors.Is(err, errQueueFull):
		// Does not reveal the queue length.
		return session.Denial{Reason: "too many logins at the moment: try again"}, CauseQueueFull

	case errors.Is(err, errAbandoned):
		// The client is gone and never sees this text.
		return session.Denial{Reason: "the connection was given up"}, CauseGivenUp
	}
	// All other errors, such as a panic, a signing failure or a malformed request, get a
	// generic reason. The denial is retryable so that clients survive internal errors.
	return session.Denial{Reason: "the authorization failed: try again"}, CauseInternal
}

// accessDeniedError reports a required conversation that the user may not access.
type accessDeniedError struct{ id status.ConversationID }

func (e *accessDeniedError) Error() string {
	return fmt.Sprintf("%v: %q", errAccessDenied, string(e.id))
}
func (e *accessDeniedError) Unwrap() error { return errAccessDenied }

// blockedError reports a blocked user, with the operator's message to that user.
type blockedError struct {
	user    status.UserID
	message string
}

func (e *blockedError) Error() string { return "the user is blocked" }

// revokedError reports a revoked token.
type revokedError struct {
	user   status.UserID
	reason string
}

func (e *revokedError) Error() string { return "the token is revoked" }

// rejectedTokenError has a user only if the token's signature is valid.
type rejectedTokenError struct {
	error
	user status.UserID
}

func (e rejectedTokenError) Unwrap() error { return e.error }
