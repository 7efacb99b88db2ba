package access

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// Tries is how often an address may still hand in a bad token.
type FailureLimiter interface {
	// MayFail asks whether one more may be tried. It counts nothing.
	CheckFailures() limit.Result
	// Failed counts a bad token.
	RecordFailure()
}

// Login returns the credential of a browser that comes, with a grant that covers join,
// if that is not "". The caller attaches the browser to it. id is the browser's on this
// node. A denial is a *session.Denial; Refusal tells of some other errors; the rest is
// passing.
func (a *Access) Login(ctx context.Context, b Client, id uint64, failures FailureLimiter, login session.Login, join status.ConversationID) (*Credential, error) {
	ctx, cancel := a.WithLoginTimeout(ctx)
	defer cancel()
	generation := a.revocations.generation.Load()
	proof, err := a.screen(ctx, b, failures, login.Token, join)
	if err != nil {
		return nil, recordIfBadToken(failures, err)
	}
	n := requirement{proof: proof, join: join, rateLimited: true}
	if proof != nil {
		n.likely = b.LikelyConversations(proof.User())
	}
	c := a.credential(login.Token, id)
	c.markChecked(generation)
	if err := c.ensure(ctx, b, login, n); err != nil {
		c.release()
		return nil, recordIfBadToken(failures, err)
	}
	return c, nil
}

// Switch returns the credential of a fresh token of a browser that has logged in, or
// the one that it has, if it is the same token's. Its grant covers what the browser uses.
// Errors are as of Login.
func (a *Access) SwitchToken(ctx context.Context, b Client, id uint64, failures FailureLimiter, old *Credential, user status.UserID, login session.Login) (*Credential, error) {
	if login.Token == "" {
		return nil, &session.Denial{Reason: clienterr.ReasonNoToken, Final: true}
	}
	ctx, cancel := a.WithLoginTimeout(ctx)
	defer cancel()
	generation := a.revocations.generation.Load()
	proof, err := a.screen(ctx, b, failures, login.Token, "")
	if err != nil {
		return nil, recordIfBadToken(failures, err)
	}
	c := a.credential(login.Token, id)
	c.markChecked(generation)
	if c == old {
		c.release()
		return c, nil
	}
	// What the browser uses now it goes on using: the new grant is asked for it.
	used := map[status.ConversationID]struct{}{}
	b.AddActiveConversations(used)
	n := requirement{proof: proof, user: user, conversations: slices.Collect(maps.Keys(used)), rateLimited: true}
	if err := c.ensure(ctx, b, login, n); err != nil {
		c.release()
		return nil, recordIfBadToken(failures, err)
	}
	return c, nil
}

// Join has the grant cover one more conversation, for a browser that MayJoin has let.
// free says that it does not count for the user. Errors are as of Login; whether the
// grant covers it then, the caller sees.
func (c *Credential) Join(ctx context.Context, b Client, id status.ConversationID, exempt bool) error {
	return c.ensure(ctx, b, b.Login(), requirement{conversations: []status.ConversationID{id}, rateLimited: !exempt})
}

// failed counts a final denial if it is of a bad token.
func recordIfBadToken(failures FailureLimiter, err error) error {
	var denial *session.Denial
	if errors.As(err, &denial) && denial.Final && denial.BadToken {
		failures.RecordFailure()
	}
	return err
}
