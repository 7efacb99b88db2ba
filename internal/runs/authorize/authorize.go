// Package authorize decides whether a user or a key has access to a conversation's runs, for
// runs.Deps. Who controls a single run is a rule of package state.
package authorize

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/auth/keyguard"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/status"
)

// maxConfirmTime is the longest that confirmAccessCaches may take. After that, its first result
// may be stale, so it is repeated.
const maxConfirmTime = time.Second

var errAccessUnavailable = status.ErrUnavailable.Withf("access cannot be checked at the moment: retry")

// Checker holds the sources of access. It is safe for concurrent use.
type Checker struct {
	Directory interface {
		Categories(context.Context, status.ConversationID) ([]status.Category, error)
	}
	// Conversations is the built-in directory. If it is nil, OtherDirectory is used.
	Conversations  *kv.Directory
	OtherDirectory interface {
		AdmitsUncached(context.Context, status.ConversationID, status.UserID) (bool, error)
	}
	Keyring     *keyring.Ring
	KeyGuard    *keyguard.Guard
	Revocations *revocation.List
	// Embedded is the credential of the program that embeds the server, which may act for users.
	Embedded credential.Key
	// ExternalCallout means that another service decides logins, so revoked tokens are its concern.
	ExternalCallout bool
	// Permits reports whether nats.conf lets a key publish to a category.
	Permits func(keyring.Key, status.ConversationID, status.Category) bool
}

// Authorize implements runs.Deps.Authorize. It sees every loss of access that was acknowledged
// before the call, on any node.
func (a *Checker) Authorize(ctx context.Context, c status.ConversationID, sender runs.Sender) *status.Error {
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
func (a *Checker) confirmAccessCaches(ctx context.Context, c status.ConversationID, sender runs.Sender) error {
	if a.Conversations != nil {
		if err := a.Conversations.Confirm(ctx, c); err != nil {
			return err
		}
	}
	switch {
	case sender.Key != nil && sender.Role == runs.RoleUser:
		return cmp.Or(a.KeyGuard.Confirm(ctx, *sender.Key), a.Revocations.Confirm(ctx, sender.User, ""))
	case sender.Key != nil:
		return a.KeyGuard.Confirm(ctx, *sender.Key)
	case sender.Role == runs.RoleService:
		return a.KeyGuard.Confirm(ctx, sender.PossibleKeys...)
	case sender.Token != nil:
		return a.Revocations.Confirm(ctx, sender.User, sender.Token.ID)
	}
	return a.Revocations.Confirm(ctx, sender.User, "")
}

func (a *Checker) authorizeUser(ctx context.Context, c status.ConversationID, sender runs.Sender) *status.Error {
	claim := sender.Claim
	if claim != nil && sender.Token != nil { // another node sends the claim without its time
		claim = new(claim.IssuedBy(sender.Token.Issued))
	}
	admitted, err := a.hasAccessNow(credential.With(ctx, claim), c, sender.User) // do this first, because it may block
	if e, blocked := a.Revocations.Blocked(sender.User); blocked {
		return status.ErrUnauthorized.Withf("%s", clienterr.ReasonBlocked(e.Message))
	}
	if t := sender.Token; t != nil && !a.ExternalCallout {
		if reason := revocation.Reason(a.Revocations, sender.User, t.ID, t.Issued); reason != "" {
			return status.ErrUnauthorized.Withf("%s", reason)
		}
	}
	switch {
	case errors.Is(err, directory.ErrNeedsToken):
		return status.ErrNotGranted.Withf("a key cannot act for a user, because %v: send the request with a token of that user", err)
	case err != nil:
		return errAccessUnavailable
	case !admitted:
		return status.ErrNotTheirs.Withf("%s", status.NotTheirs(string(c)))
	}
	return nil
}

// authorizeKeyForUser checks both the key and the user for whom it acts.
func (a *Checker) authorizeKeyForUser(ctx context.Context, c status.ConversationID, sender runs.Sender) *status.Error {
	refusal := a.authorizeUser(ctx, c, sender) // do this first, because it may block
	switch {
	case !a.KeyGuard.Valid(*sender.Key) || !a.ActsForUsers(sender.Key):
		return bearer.ErrRevoked
	case refusal != nil && refusal.Is(status.ErrUnauthorized): // a 401 would blame the key's token
		return status.ErrNotGranted.Withf("the user %s is blocked", status.Quote(string(sender.User)))
	}
	return refusal
}

// ActsForUsers reports whether a key may cancel and answer for users.
func (a *Checker) ActsForUsers(key *credential.Key) bool {
	k, _ := a.Keyring.Get(keyring.Name(key.Name))
	isEmbedded := key.TokenHash != "" && *key == a.Embedded
	return k.ActForUsers || isEmbedded
}

func (a *Checker) hasAccessNow(ctx context.Context, c status.ConversationID, user status.UserID) (bool, error) {
	if a.Conversations == nil {
		return a.OtherDirectory.AdmitsUncached(ctx, c, user)
	}
	owner, members := a.Conversations.CachedUsers(c)
	return user == owner || slices.Contains(members, user), nil
}

// authorizeService accepts an external directory's cached reply, as publishing does, so that
// workers survive a directory outage.
func (a *Checker) authorizeService(ctx context.Context, c status.ConversationID, sender runs.Sender) *status.Error {
	_, err := a.Directory.Categories(ctx, c)
	switch {
	case sender.Key != nil && !a.KeyGuard.Valid(*sender.Key):
		return bearer.ErrRevoked
	case !a.KeyGuard.Valid(sender.PossibleKeys...):
		return keyguard.ErrSenderUnknown
	case errors.Is(err, directory.ErrNotFound):
		return status.ErrUnknownConversation.Withf("unknown conversation %q: create it first", c)
	case err != nil:
		return errAccessUnavailable
	}
	return nil
}
