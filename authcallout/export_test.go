package authcallout

import "github.com/statuswire/statuswire/status"

// DenialOf is what the browser is told of an error.
var DenialOf = denialOf

// Errors of the stages of a request, as denialOf meets them.
var (
	ErrNotFromGateway = errNotFromGateway
	ErrVerifier       = errVerifier
	ErrDirectory      = errDirectory
	ErrQueueFull      = errQueueFull
	ErrAbandoned      = errAbandoned
)

// ErrNotTheirs names the conversation that had to be granted.
func ErrAccessDenied(id string) error { return &accessDeniedError{status.ConversationID(id)} }

// Expiry is the end of a grant.
var Expiry = expiry
