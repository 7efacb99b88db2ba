package authcallout

import (
	"time"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// Verdict is the authorization decision for one connection.
type Verdict struct {
	// Key identifies the connection by server and client id, even if it did not come through
	// the gateway.
	Key session.Key
	// Address is the client's address without the port, or "" if unknown.
	Address string
	// User is empty if the token was invalid or was not checked.
	User status.UserID
	// Named is the key's name if the client logged in with a named key.
	Named keyring.Name
	// Conversations lists the granted conversations, sorted.
	Conversations []status.ConversationID
	// Expires is when the grant expires.
	Expires time.Time
	// Denial is nil if access was granted. Cause classifies the denial.
	Denial *session.Denial
	Cause  Cause
	// Duration is measured from the request's arrival and includes time in the queue.
	Duration time.Duration
}
