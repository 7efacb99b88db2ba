package adminservice

import (
	"errors"
	"strings"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/status"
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
		{directory.ErrInvalid, admin.ErrInvalid},
		{directory.ErrNotFound, admin.ErrNotFound},
		{directory.ErrExists, admin.ErrExists},
		{directory.ErrOwner, admin.ErrOwner},
		{directory.ErrCorrupt, admin.ErrBroken},
		{directory.ErrConflict, admin.ErrConflict},
		{keyring.ErrNotFound, admin.ErrKeyNotFound},
		{keyring.ErrExists, admin.ErrKeyExists},
		{keyring.ErrInvalid, admin.ErrKeyInvalid},
		{keyring.ErrTooMany, admin.ErrTooManyKeys},
		{revocation.ErrInvalid, admin.ErrBadRequest},
		{revocation.ErrNoRoomForLink, admin.ErrBadRequest},
	} {
		if errors.Is(err, row.from) {
			return row.to.Withf("%s", truncate(err.Error())), false
		}
	}
	if errors.Is(err, directory.ErrUnavailable) || errors.Is(err, keyring.ErrUnavailable) || errors.Is(err, revocation.ErrUnavailable) {
		return admin.ErrUnavailable, true
	}
	return admin.ErrInternal, true
}

// maxDescriptionBytes limits the size of error descriptions, which may quote the request.
const maxDescriptionBytes = 1000

func truncate(s string) string {
	if len(s) <= maxDescriptionBytes {
		return s
	}
	return strings.ToValidUTF8(s[:maxDescriptionBytes], "") + "…"
}
