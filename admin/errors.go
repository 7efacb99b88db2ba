package admin

import "github.com/statuswire/statuswire/status"

// Errors returned by the admin service. errors.Is compares error codes, so these also match the
// errors that adminclient returns.
var (
	ErrBadRequest  = status.ErrBadRequest
	ErrInvalid     = status.ErrConversationInvalid
	ErrNotFound    = status.ErrConversationNotFound
	ErrExists      = status.ErrConversationExists
	ErrOwner       = status.ErrConversationOwner
	ErrBroken      = status.ErrConversationBroken
	ErrConflict    = status.ErrConversationChanging
	ErrUnavailable = status.ErrUnavailable
	ErrNotPurged   = status.ErrNotPurged
	ErrInternal    = status.ErrInternal
	ErrKeyNotFound = status.ErrKeyNotFound
	ErrKeyExists   = status.ErrKeyExists
	ErrKeyInvalid  = status.ErrKeyInvalid
	ErrKeyBuiltIn  = status.ErrKeyBuiltIn
	ErrTooManyKeys = status.ErrTooManyKeys
)
