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

// revoked is a screen for which the tokens of one user count no more.
type revoked struct {
	user  atomic.Value // a status.UserID
	looks atomic.Int32
}

func (s *revoked) Screen(_ context.Context, token string) (session.Proof, *session.Denial) {
	s.looks.Add(1)
	if userOf(token) == s.user.Load() {
		return nil, &session.Denial{Reason: "taken back", Final: true}
	}
	return proof(userOf(token)), nil
}

func TestATokenThatIsTakenBackClosesItsBrowsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		screen := &revoked{}
		r := newRig(t, func(_ *access.Options, d *access.Deps) { d.Screen = screen })
		alice, bob, carol := r.in(1, "alice"), r.in(2, "bob"), r.in(3, "carol")
		for _, c := range []struct {
			who   *browser
			of    status.UserID // as far as is known
			looks int32         // at how many tokens
		}{{alice, "alice", 1}, {bob, "", 3}, {carol, "", 3}} {
			screen.user.Store(userOf(c.who.token))
			screen.looks.Store(0)
			r.Recall(c.of)
			time.Sleep(time.Second)
			synctest.Wait()
			if c.who.why() != clienterr.CloseDenied("taken back").Reason {
				t.Errorf("%s: closed %q", c.who.token, c.who.why())
			}
			if n := screen.looks.Load(); n > c.looks {
				t.Errorf("%s: %d tokens were looked at", c.who.token, n)
			}
		}
		if len(alice.closed) != 1 || len(bob.closed) != 1 {
			t.Errorf("alice was closed %v, bob %v", alice.closed, bob.closed)
		}
		r.Stop(context.Background())
	})
}

func TestWhoIsBlockedIsClosedThoughTheTokenIsGood(t *testing.T) {
	for name, screen := range map[string]access.Screen{"with a screen": &revoked{}, "without one": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var blocked atomic.Bool
				r := newRig(t, func(_ *access.Options, d *access.Deps) {
					d.Screen = screen
					d.Blocked = func(u status.UserID) *session.Denial {
						if u == "alice" && blocked.Load() {
							return &session.Denial{Reason: "blocked", Final: true}
						}
						return nil
					}
				})
				alice, bob := r.in(1, "alice"), r.in(2, "bob")
				blocked.Store(true)
				r.Recall("alice")
				r.Recall("bob")
				time.Sleep(time.Second)
				synctest.Wait()
				if alice.why() != clienterr.CloseDenied("blocked").Reason || bob.why() != "" {
					t.Errorf("alice: closed %q; bob: %q", alice.why(), bob.why())
				}
				r.Stop(context.Background())
			})
		})
	}
}
