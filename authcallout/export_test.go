package authcallout

import "github.com/statuswire/statuswire/status"

// DenialOf exports denialOf for tests.
var DenialOf = denialOf

// Errors that denialOf handles, exported for tests.
var (
	ErrNotFromGateway = errNotFromGateway
	ErrVerifier       = errVerifier
	ErrDirectory      = errDirectory
	ErrQueueFull      = errQueueFull
	ErrAbandoned      = errAbandoned
)

// ErrAccessDenied returns the error for a required conversation that was denied.
func ErrAccessDenied(id string) error { return &accessDeniedError{status.ConversationID(id)} }

// Expiry exports expiry for tests.
var Expiry = expiry
