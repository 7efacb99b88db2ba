//go:build integration

package authcallout_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// staleRevocations simulates the revocation data of a stalled node: it reports bob as blocked
// only after Current has succeeded.
type staleRevocations struct {
	reloaded bool
	err      error
}

func (s *staleRevocations) Current(context.Context) error {
	s.reloaded = s.err == nil
	return s.err
}

func (s *staleRevocations) Blocked(user status.UserID) (revocation.Entry, bool) {
	return revocation.Entry{User: user}, s.reloaded && user == "bob"
}

func (*staleRevocations) Revoked(status.UserID, string, time.Time) bool { return false }

func TestUserBlockedDuringStallIsDenied(t *testing.T) {
	t.Parallel()
	r := start(t, fixtureOptions{revoked: &staleRevocations{}})
	if _, denied := r.service.Screen(t.Context(), token(t, "bob", time.Hour)); denied == nil || !denied.Final {
		t.Errorf("blocked user: got %+v, want a permanent denial", denied)
	}
	if link := r.connect(t, session.AccessRequest{}, map[string]string{"auth_token": token(t, "alice", time.Hour)}); link.denial != nil {
		t.Errorf("alice was denied: %+v", link.denial)
	}

	r = start(t, fixtureOptions{revoked: &staleRevocations{err: errors.New("nobody leads")}})
	if _, denied := r.service.Screen(t.Context(), token(t, "alice", time.Hour)); denied == nil || denied.Final {
		t.Errorf("revocations unavailable: got %+v, want a retryable denial", denied)
	}
}
