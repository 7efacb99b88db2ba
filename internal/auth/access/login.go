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

// FailureLimiter limits the failed logins of one client address.
type FailureLimiter interface {
	// CheckFailures reports whether another failure is within the limit, without counting one.
	CheckFailures() limit.Result
	// RecordFailure counts an invalid token.
	RecordFailure()
}

// Login returns the credential for a new client, with a grant that covers join unless join is
// "". The caller must attach the client to it. id identifies the client on this node. A denial
// is returned as a *session.Denial, and limit errors can be converted with Refusal. All other
// errors are transient.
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
	c := a.credential(login.Token, proof, id)
	c.markChecked(generation)
	err = c.ensure(ctx, b, login, n)
	if len(n.likely) > 0 && isUndecided(err) { // a client gives up after some failed logins, but not after failed subscriptions
		n.likely = nil
		n.rateLimited = false
		err = c.ensure(ctx, b, login, n)
	}
	if err != nil {
		c.release()
		return nil, recordIfBadToken(failures, err)
	}
	return c, nil
}

// isUndecided reports whether err is transient, and not caused by a limit.
func isUndecided(err error) bool {
	denial, isDenial := errors.AsType[*session.Denial](err)
	return err != nil && !(isDenial && denial.Final) && !Refusal(err).IsRefused()
}

// SwitchToken returns the credential for a logged-in client's new token, or old if the token is
// unchanged. The grant covers the client's active conversations. Errors are the same as for
// Login.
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
	c := a.credential(login.Token, proof, id)
	c.markChecked(generation)
	if c == old {
		c.release()
		return c, nil
	}
	// Request the active conversations so that the client can keep using them.
	used := map[status.ConversationID]struct{}{}
	b.AddActiveConversations(used)
	n := requirement{proof: proof, user: user, conversations: slices.Collect(maps.Keys(used)), rateLimited: true}
	if err := c.ensure(ctx, b, login, n); err != nil {
		c.release()
		return nil, recordIfBadToken(failures, err)
	}
	return c, nil
}

var errTokenSwitched = errors.New("the client has switched to another token")

// Join extends the grant to one more conversation after CheckJoin has allowed it. If exempt is
// set, the join does not count against the grant change limit. Errors are the same as for
// Login. The caller must check whether the resulting grant covers the conversation.
func (c *Credential) Join(ctx context.Context, b Client, id status.ConversationID, exempt bool) error {
	login := b.Login()
	if !c.isTokenOf(login) {
		return errTokenSwitched
	}
	return c.ensure(ctx, b, login, requirement{conversations: []status.ConversationID{id}, rateLimited: !exempt})
}

// recordIfBadToken counts a failed login if err is a permanent denial of an invalid token. It
// returns err.
func recordIfBadToken(failures FailureLimiter, err error) error {
	if denial, ok := errors.AsType[*session.Denial](err); ok && denial.Final && denial.BadToken {
		failures.RecordFailure()
	}
	return err
}
