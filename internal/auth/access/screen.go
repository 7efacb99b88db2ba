package access

import (
	"context"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// screen refuses a login that can only be refused, before anything is spent on it:
// no credential, no verdict. The callout looks at all of it again; what it
// signs is the one authority.
//
// An address that has handed in too many bad tokens has to wait with further bad
// ones; whoever else is behind it, with a good token, passes. A *session.Denial is
// the login's, a *LimitedError says to wait. The proof is nil when nobody screens.
func (a *Access) screen(ctx context.Context, b Client, failures FailureLimiter, token string, join status.ConversationID) (session.Proof, error) {
	denial := checkTokenFormat(token, a.opts.MaxTokenBytes)
	var proof session.Proof
	switch screener := a.deps.Screener; {
	case denial != nil:
	case screener == nil:
		return nil, checkFailureLimit(failures)
	default:
		proof, denial = screener.Screen(ctx, token)
	}
	switch {
	case denial == nil:
		return proof, a.screenJoin(ctx, b, token, proof.User(), join)
	case denial.BadToken:
		if err := checkFailureLimit(failures); err != nil {
			return nil, err
		}
	}
	return nil, denial
}

// screenJoin refuses a login that names a conversation which is not its user's.
func (a *Access) screenJoin(ctx context.Context, b Client, token string, user status.UserID, join status.ConversationID) error {
	if join == "" {
		return nil
	}
	cached := a.hasGrantFor(token, join)
	if v := a.checkGrantChange(user); v.Refused() && !cached {
		return &LimitedError{v}
	}
	if r := a.RequestJoin(ctx, b, join, user, nil, cached); r.Is() {
		return &session.Denial{Reason: r.Reason, Final: r.Why == metrics.RefusalConversation, User: user}
	}
	return nil
}

func checkFailureLimit(failures FailureLimiter) error {
	if v := failures.CheckFailures(); v.Refused() {
		return &LimitedError{v}
	}
	return nil
}

// misshapen refuses a token that cannot go to the server, by whichever way it has
// come: in CONNECT, in a cookie, in the header of a request, in a request to
// gateway.token.
func checkTokenFormat(token string, maxBytes int) *session.Denial {
	switch {
	case len(token) > maxBytes:
		return &session.Denial{Reason: clienterr.ReasonTokenTooLong(maxBytes), Final: true, BadToken: true}
	case !utf8.ValidString(token) || strings.ContainsFunc(token, unicode.IsControl):
		// JSON would make other bytes of it.
		return &session.Denial{Reason: clienterr.ReasonTokenBytes, Final: true, BadToken: true}
	}
	return nil
}
