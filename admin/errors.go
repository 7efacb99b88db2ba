package admin

import (
	"errors"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/status"
)

// What the admin service answers when it refuses. errors.Is compares the code,
// so that what adminclient returns is its sentinel.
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

// told says what of an error crosses the wire. What the caller can mend is told
// as it is; for the rest the text is fixed and hidden is true: the cause belongs
// into the log.
func toReplyError(err error) (replyErr *status.Error, hidden bool) {
	var statusErr *status.Error
	if errors.As(err, &statusErr) {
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
		{directory.ErrBroken, ErrBroken},
		{directory.ErrConflict, ErrConflict},
		{keyring.ErrNotFound, ErrKeyNotFound},
		{keyring.ErrExists, ErrKeyExists},
		{keyring.ErrInvalid, ErrKeyInvalid},
		{keyring.ErrTooMany, ErrTooManyKeys},
		{revocation.ErrInvalid, ErrBadRequest},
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

// maxDescriptionBytes keeps answers small that quote what the caller sent.
const maxDescriptionBytes = 1000

func truncate(s string) string {
	if len(s) <= maxDescriptionBytes {
		return s
	}
	return strings.ToValidUTF8(s[:maxDescriptionBytes], "") + "…"
}
