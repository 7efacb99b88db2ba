package app

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/keyguard"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/status"
)

// maxConfirmTime is the longest that confirmAccessCaches may take. After that, its first result
// may be stale, so it is repeated.
const maxConfirmTime = time.Second

var errAccessUnavailable = status.ErrUnavailable.Withf("access cannot be checked at the moment: retry")

// authorizeRun implements runs.Deps.Authorize. It sees every loss of access that was acknowledged
// before the call, on any node.
func (a *App) authorizeRun(ctx context.Context, c status.ConversationID, sender runs.Sender) *status.Error {
	if sender.Role != runs.RoleUser && sender.Role != runs.RoleService {
		return nil
	}
	for {
		startedAt := time.Now()
		if a.confirmAccessCaches(ctx, c, sender) != nil {
			return errAccessUnavailable
		}
		if time.Since(startedAt) < maxConfirmTime {
			break
		}
	}
	switch {
	case sender.Role == runs.RoleService:
		return a.authorizeService(ctx, c, sender)
	case sender.Key != nil:
		return a.authorizeKeyForUser(ctx, c, sender)
	}
	return a.authorizeUser(ctx, c, sender)
}

// confirmAccessCaches updates this node's cached access data for the conversation and the
// sender.
func (a *App) confirmAccessCaches(ctx context.Context, c status.ConversationID, sender runs.Sender) error {
	if a.conversations != nil {
		if err := a.conversations.Confirm(ctx, c); err != nil {
			return err
		}
	}
	switch {
	case sender.Key != nil && sender.Role == runs.RoleUser:
		return cmp.Or(a.keyGuard.Confirm(ctx, *sender.Key), a.revocations.Confirm(ctx, sender.User, ""))
	case sender.Key != nil:
		return a.keyGuard.Confirm(ctx, *sender.Key)
	case sender.Role == runs.RoleService:
		return a.keyGuard.Confirm(ctx, sender.PossibleKeys...)
	case sender.Token != nil:
		return a.revocations.Confirm(ctx, sender.User, sender.Token.ID)
	}
	return a.revocations.Confirm(ctx, sender.User, "")
}

func (a *App) authorizeUser(ctx context.Context, c status.ConversationID, sender runs.Sender) *status.Error {
	admitted, err := a.hasAccessNow(ctx, c, sender.User) // do this first, because it may block
	if denial := a.blockedDenial(sender.User); denial != nil {
		return status.ErrUnauthorized.Withf("%s", denial.Reason)
	}
	switch t := sender.Token; {
	case t != nil && !a.opts.ExternalCallout && a.revocations.Revoked(sender.User, t.ID, t.Issued):
		return status.ErrUnauthorized.Withf("%s", clienterr.ReasonRevoked)
	case err != nil:
		return errAccessUnavailable
	case !admitted:
		return status.ErrNotTheirs.Withf("%s", status.NotTheirs(string(c)))
	}
	return nil
}

// authorizeKeyForUser checks both the key and the user for whom it acts.
func (a *App) authorizeKeyForUser(ctx context.Context, c status.ConversationID, sender runs.Sender) *status.Error {
	refusal := a.authorizeUser(ctx, c, sender) // do this first, because it may block
	switch {
	case !a.keyGuard.Valid(*sender.Key) || !a.actsForUsers(sender.Key):
		return bearer.ErrRevoked
	case refusal != nil && refusal.Is(status.ErrUnauthorized): // a 401 would blame the key's token
		return status.ErrNotGranted.Withf("the user %s is blocked", status.Quote(string(sender.User)))
	}
	return refusal
}

func (a *App) actsForUsers(key *credential.Key) bool {
	k, _ := a.keyring.Get(keyring.Name(key.Name))
	return k.ActForUsers
}

func (a *App) hasAccessNow(ctx context.Context, c status.ConversationID, user status.UserID) (bool, error) {
	if a.conversations == nil {
		return a.externalDirectory.AdmitsUncached(ctx, c, user)
	}
	owner, members := a.conversations.CachedUsers(c)
	return user == owner || slices.Contains(members, user), nil
}

// authorizeService accepts an external directory's cached reply, as publishing does, so that
// workers survive a directory outage.
func (a *App) authorizeService(ctx context.Context, c status.ConversationID, sender runs.Sender) *status.Error {
	_, err := a.directory.Categories(ctx, c)
	switch {
	case sender.Key != nil && !a.keyGuard.Valid(*sender.Key):
		return bearer.ErrRevoked
	case !a.keyGuard.Valid(sender.PossibleKeys...):
		return keyguard.ErrSenderUnknown
	case errors.Is(err, directory.ErrNotFound):
		return status.ErrUnknownConversation.Withf("unknown conversation %q: create it first", c)
	case err != nil:
		return errAccessUnavailable
	}
	return nil
}
