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

// stale is what a server that stood still knows of who is blocked: that bob is, it knows
// when it has looked.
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
		t.Errorf("bob is blocked, and is told %+v", denied)
	}
	if link := r.connect(t, session.AccessRequest{}, map[string]string{"auth_token": token(t, "alice", time.Hour)}); link.denial != nil {
		t.Errorf("alice is told %+v", link.denial)
	}

	r = start(t, fixtureOptions{revoked: &staleRevocations{err: errors.New("nobody leads")}})
	if _, denied := r.service.Screen(t.Context(), token(t, "alice", time.Hour)); denied == nil || denied.Final {
		t.Errorf("while nobody knows who is blocked, alice is told %+v", denied)
	}
}
