package authcallout_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/identity"
)

func TestDenialOf(t *testing.T) {
	t.Parallel()
	const secret = "10.0.0.7"
	hidden := errors.New("dial " + secret)
	for _, c := range []struct {
		name  string
		err   error
		want  string
		cause authcallout.Cause
		final bool
	}{
		{"invalid token", fmt.Errorf("%w: %w", authcallout.ErrVerifier, identity.ErrExpired), "token expired: get a fresh one", authcallout.CauseToken, true},
		{"not theirs", authcallout.ErrAccessDenied("c1"), `conversation "c1" is not found or not yours`, authcallout.CauseConversation, true},
		{"no link", authcallout.ErrNotFromGateway, "this token is for browsers: connect through the WebSocket endpoint", authcallout.CauseNoLink, true},
		{"verifier down", fmt.Errorf("%w: %w", authcallout.ErrVerifier, hidden), "the token cannot be checked at the moment: try again", authcallout.CauseIdentity, false},
		{"directory down", fmt.Errorf("%w: %w: %w", authcallout.ErrDirectory, hidden, directory.ErrUnavailable), "access cannot be checked at the moment: try again", authcallout.CauseDirectory, false},
		{"directory timeout", fmt.Errorf("%w: %w: %w", authcallout.ErrDirectory, hidden, context.DeadlineExceeded), "the authorization took too long: try again", authcallout.CauseTimeout, false},
		{"verifier timeout", fmt.Errorf("%w: %w", authcallout.ErrVerifier, context.DeadlineExceeded), "the authorization took too long: try again", authcallout.CauseTimeout, false},
		{"stopping", context.Canceled, "the authorization took too long: try again", authcallout.CauseTimeout, false},
		{"queue full", authcallout.ErrQueueFull, "too many logins at the moment: try again", authcallout.CauseQueueFull, false},
		{"abandoned connection", authcallout.ErrAbandoned, "the connection was given up", authcallout.CauseGivenUp, false},
		{"anything else", hidden, "the authorization failed: try again", authcallout.CauseInternal, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, cause := authcallout.DenialOf(c.err)
			if d.Reason != c.want || d.Final != c.final || cause != c.cause {
				t.Errorf("denial %q, final %v, cause %s; want %q, %v, %s", d.Reason, d.Final, cause, c.want, c.final, c.cause)
			}
			if strings.Contains(d.Reason, secret) {
				t.Errorf("%q leaks internal details", d.Reason)
			}
			// nats.js interprets errors with these phrases as subscription errors.
			if strings.Contains(d.Reason, `Subscription to "`) || strings.Contains(d.Reason, `using queue "`) {
				t.Errorf("%q would be read as a refused subscription", d.Reason)
			}
		})
	}
}

func TestTokenErrorsArePermanentAndKeepReason(t *testing.T) {
	t.Parallel()
	for _, fault := range []*identity.TokenError{
		identity.ErrEmpty, identity.ErrTooLong, identity.ErrMalformed, identity.ErrWrongAlgorithm,
		identity.ErrWrongSignature, identity.ErrExpired, identity.ErrNotYetValid, identity.ErrMissingExpiry,
		identity.ErrMissingUser, identity.ErrBadUser, identity.ErrUnknownIssuer, identity.ErrWrongAudience,
		identity.ErrBadHeader, identity.ErrCritical, identity.ErrBadClaims, identity.ErrDuplicateClaim, identity.ErrBadExpiry,
		identity.ErrBadNotBefore, identity.ErrBadIssuedAt, identity.ErrBadIssuer, identity.ErrBadAudience,
		identity.ErrBadID, identity.ErrWrongType, identity.ErrUserNotString,
	} {
		d, cause := authcallout.DenialOf(fmt.Errorf("wrapped: %w", fault))
		if d.Reason != fault.Reason || !d.Final || cause != authcallout.CauseToken {
			t.Errorf("%v: denial %+v, cause %s", fault, d, cause)
		}
	}
}

func TestDenialTruncatesLongConversationID(t *testing.T) {
	t.Parallel()
	d, _ := authcallout.DenialOf(authcallout.ErrAccessDenied(strings.Repeat("x\n", 2000)))
	if len(d.Reason) > 250 || strings.Contains(d.Reason, "\n") {
		t.Errorf("reason of %d bytes: %q", len(d.Reason), d.Reason)
	}
}

func TestGrantExpiryIsCappedByTokenExpiry(t *testing.T) {
	t.Parallel()
	now := time.Unix(1000, 600e6)
	for _, c := range []struct {
		name  string
		token time.Time
		want  time.Time
		err   error
	}{
		{"token without expiry", time.Time{}, time.Unix(1060, 0), nil},
		{"token expires later", time.Unix(5000, 0), time.Unix(1060, 0), nil},
		{"token expires earlier, rounded down", time.Unix(1030, 900e6), time.Unix(1030, 0), nil},
		{"token expires within this second", time.Unix(1000, 900e6), time.Time{}, identity.ErrExpired},
		{"expired token", time.Unix(999, 0), time.Time{}, identity.ErrExpired},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := authcallout.Expiry(now, c.token, time.Minute)
			if !got.Equal(c.want) || !errors.Is(err, c.err) {
				t.Errorf("Expiry = %v, %v; want %v, %v", got, err, c.want, c.err)
			}
		})
	}
}
