//go:build integration

package authcallout_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// failingVerifier returns err, or blocks until the context is done if err is nil.
type failingVerifier struct{ err error }

func (f failingVerifier) Verify(ctx context.Context, _ string) (identity.Identity, error) {
	if f.err == nil {
		<-ctx.Done()
		return identity.Identity{}, ctx.Err()
	}
	return identity.Identity{}, f.err
}

func TestVerifierFailureIsRetryable(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		err    error
		reason string
	}{
		{"down", errors.New("GET https://keys.internal/jwks: connection refused"), "the token cannot be checked at the moment: try again"},
		{"slow", nil, "the authorization took too long: try again"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := fixtureOptions{verifier: failingVerifier{c.err}}
			if c.err == nil {
				s.opts.Timeout = time.Second // the test waits for this timeout
			}
			r := start(t, s)
			l := r.connect(t, session.AccessRequest{}, map[string]string{"auth_token": "x"})
			if l.denial == nil || l.denial.Final || l.denial.Reason != c.reason {
				t.Errorf("denial %+v, want %q", l.denial, c.reason)
			}
		})
	}
}

func TestConcurrentLogins(t *testing.T) {
	t.Parallel()
	r := start(t, fixtureOptions{})
	users := map[status.UserID]status.ConversationID{"alice": "c1", "bob": "c3"}
	var clients sync.WaitGroup
	for user, conversation := range users {
		fields := map[string]string{"auth_token": token(t, user, time.Hour)}
		for range 100 {
			clients.Go(func() {
				l, err := r.dial(session.AccessRequest{Join: conversation}, fields)
				if err != nil || l.reply != "PONG" {
					t.Errorf("server says %q, %v, %v", l.reply, l.denial, err)
					return
				}
				g, err := r.parseGrant(l.jwt)
				if err != nil || g.User != user || !g.Covers(conversation) || len(g.Conversations) != 1 {
					t.Errorf("%s got %+v, %v", user, g, err)
				}
			})
		}
	}
	clients.Wait()
	if s := r.service.Stats(); s.Granted != 200 || len(s.Denied) != 0 {
		t.Errorf("stats %+v", s)
	}
}
