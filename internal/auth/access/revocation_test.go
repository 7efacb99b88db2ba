package access_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// revokingScreener is a TokenScreener that rejects the tokens of one user.
type revokingScreener struct {
	user  atomic.Value // a status.UserID
	calls atomic.Int32
}

func (s *revokingScreener) Screen(_ context.Context, token string) (session.Proof, *session.Denial) {
	s.calls.Add(1)
	if userOf(token) == s.user.Load() {
		return nil, &session.Denial{Reason: "taken back", Final: true}
	}
	return proof(userOf(token)), nil
}

func TestRevokedTokenClosesClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		screen := &revokingScreener{}
		r := newFixture(t, func(_ *access.Options, d *access.Deps) { d.Screener = screen })
		alice, bob, carol := r.mustLogin(1, "alice"), r.mustLogin(2, "bob"), r.mustLogin(3, "carol")
		for _, c := range []struct {
			client    *fakeClient
			user      status.UserID // passed to NotifyRevoked; "" for unknown
			maxChecks int32         // maximum number of tokens checked
		}{{alice, "alice", 1}, {bob, "", 3}, {carol, "", 3}} {
			screen.user.Store(userOf(c.client.token))
			screen.calls.Store(0)
			r.NotifyRevoked(c.user)
			time.Sleep(time.Second)
			synctest.Wait()
			if c.client.closeReason() != clienterr.CloseDenied("taken back").Reason {
				t.Errorf("%s: closed %q", c.client.token, c.client.closeReason())
			}
			if n := screen.calls.Load(); n > c.maxChecks {
				t.Errorf("%s: %d tokens were checked", c.client.token, n)
			}
		}
		if len(alice.closed) != 1 || len(bob.closed) != 1 {
			t.Errorf("alice was closed %v, bob %v", alice.closed, bob.closed)
		}
		r.Stop(context.Background())
	})
}

func TestBlockedUserIsClosedDespiteValidToken(t *testing.T) {
	for name, screen := range map[string]access.TokenScreener{"with a screener": &revokingScreener{}, "without one": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var blocked atomic.Bool
				r := newFixture(t, func(_ *access.Options, d *access.Deps) {
					d.Screener = screen
					d.Blocked = func(u status.UserID) *session.Denial {
						if u == "alice" && blocked.Load() {
							return &session.Denial{Reason: "blocked", Final: true}
						}
						return nil
					}
				})
				alice, bob := r.mustLogin(1, "alice"), r.mustLogin(2, "bob")
				blocked.Store(true)
				r.NotifyRevoked("alice")
				r.NotifyRevoked("bob")
				time.Sleep(time.Second)
				synctest.Wait()
				if alice.closeReason() != clienterr.CloseDenied("blocked").Reason || bob.closeReason() != "" {
					t.Errorf("alice: closed %q; bob: %q", alice.closeReason(), bob.closeReason())
				}
				r.Stop(context.Background())
			})
		})
	}
}
