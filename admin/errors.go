package admin

import (
	"errors"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/status"
)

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

// toReplyError converts err to the error that is sent to the caller. Errors that the caller can
// fix keep their text. Other errors get a generic text, and hidden is true to indicate that the
// cause should be logged.
func toReplyError(err error) (replyErr *status.Error, hidden bool) {
	if statusErr, ok := errors.AsType[*status.Error](err); ok {
		return statusErr.Withf("%s", truncate(statusErr.Description)), statusErr.Code >= 500
	}
	for _, row := range []struct {
		from error
		to   *status.Error
	}{
		{directory.ErrInvalid, ErrInvalid},
		{directory.ErrNotFound, ErrNotFound},
		{directory.ErrExists, ErrExists},
		{directory.ErrOwner, ErrOwner},
		{directory.ErrCorrupt, ErrBroken},
		{directory.ErrConflict, ErrConflict},
		{keyring.ErrNotFound, ErrKeyNotFound},
		{keyring.ErrExists, ErrKeyExists},
		{keyring.ErrInvalid, ErrKeyInvalid},
		{keyring.ErrTooMany, ErrTooManyKeys},
		{revocation.ErrInvalid, ErrBadRequest},
		{revocation.ErrNoRoomForLink, ErrBadRequest},
		{revocation.ErrTooMany, ErrBadRequest},
	} {
		if errors.Is(err, row.from) {
			return row.to.Withf("%s", truncate(err.Error())), false
		}
	}
	if errors.Is(err, directory.ErrUnavailable) || errors.Is(err, keyring.ErrUnavailable) || errors.Is(err, revocation.ErrUnavailable) {
		return ErrUnavailable, true
	}
	return ErrInternal, true
}

// maxDescriptionBytes limits the size of error descriptions, which may quote the request.
const maxDescriptionBytes = 1000

func truncate(s string) string {
	if len(s) <= maxDescriptionBytes {
		return s
	}
	return strings.ToValidUTF8(s[:maxDescriptionBytes], "") + "…"
}
