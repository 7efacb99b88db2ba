package access

import (
	"context"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// screen rejects a login that cannot succeed before a credential is created or a decision is
// requested. The callout repeats all checks, and its signed JWT remains the sole authority.
//
// An address with too many failed logins is throttled only for invalid tokens; valid tokens
// from the same address pass. The error is a *session.Denial, or a *LimitedError if the client
// must wait. The proof is nil if there is no screener.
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
		return proof, a.screenJoin(ctx, b, token, proof, join)
	case denial.BadToken:
		if err := checkFailureLimit(failures); err != nil {
			return nil, err
		}
	}
	return nil, denial
}

// screenJoin rejects a login that requests a conversation that the user may not access.
func (a *Access) screenJoin(ctx context.Context, b Client, token string, proof session.Proof, join status.ConversationID) error {
	if join == "" {
		return nil
	}
	user := proof.User()
	ctx = credential.With(ctx, new(session.ConversationsOf(proof)))
	cached := a.hasGrantFor(token, join)
	if v := a.checkGrantChange(user); v.Refused() && !cached {
		return &LimitedError{v}
	}
	if r := a.RequestJoin(ctx, b, join, user, nil, cached); r.IsRefused() {
		return &session.Denial{Reason: r.Reason, Final: r.Metric == metrics.RefusalConversation, User: user}
	}
	return nil
}

func checkFailureLimit(failures FailureLimiter) error {
	if v := failures.CheckFailures(); v.Refused() {
		return &LimitedError{v}
	}
	return nil
}

// checkTokenFormat rejects a token that cannot be sent to nats-server. It applies to tokens
// from all sources: CONNECT, cookies, HTTP headers and gateway.token requests.
func checkTokenFormat(token string, maxBytes int) *session.Denial {
	switch {
	case len(token) > maxBytes:
		return &session.Denial{Reason: clienterr.ReasonTokenTooLong(maxBytes), Final: true, BadToken: true}
	case !utf8.ValidString(token) || strings.ContainsFunc(token, unicode.IsControl):
		// JSON encoding would alter these bytes.
		return &session.Denial{Reason: clienterr.ReasonTokenInvalidBytes, Final: true, BadToken: true}
	}
	return nil
}
