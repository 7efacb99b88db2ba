package access_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestRecheckAllClosesClientsThatLostAccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		screen := &revokingScreener{}
		r := newFixture(t, func(_ *access.Options, d *access.Deps) { d.Screener = screen })
		for _, user := range []string{"alice", "bob"} {
			r.setMember("c1", user, true)
		}
		startedAt := time.Now()
		alice, bob, carol := r.mustLogin(1, "alice"), r.mustLogin(2, "bob"), r.mustLogin(3, "carol")
		testkit.Must(t, alice.join("c1"))
		testkit.Must(t, bob.join("c1"))
		r.setMember("c1", "bob", false)
		screen.user.Store(userOf("carol"))
		r.RecheckAll(startedAt, false)
		if alice.closeReason() != "" || bob.closeReason() != "" || carol.closeReason() == "" {
			t.Errorf("tokens: alice was closed %q, bob %q, carol %q", alice.closeReason(), bob.closeReason(), carol.closeReason())
		}
		r.RecheckAll(startedAt, true)
		if alice.closeReason() != "" || bob.closeReason() == "" {
			t.Errorf("conversations: alice was closed %q, bob %q", alice.closeReason(), bob.closeReason())
		}
		r.Stop(context.Background())
	})
}

// A review lets earlier messages through, but messages held back until RecheckAll may have been
// published after access was lost.
func TestRecheckAllClosesClientsWithRecentlyShrunkGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		for _, user := range []string{"alice", "bob", "carol"} {
			r.setMember("c1", user, true)
		}
		alice, bob, carol := r.mustLogin(1, "alice"), r.mustLogin(2, "bob"), r.mustLogin(3, "carol")
		for _, b := range []*fakeClient{alice, bob, carol} {
			testkit.Must(t, b.join("c1"))
		}
		revoke := func(user string) {
			r.setMember("c1", user, false)
			r.Changed("c1")
			time.Sleep(time.Second)
		}
		revoke("carol")
		startedAt := time.Now()
		revoke("bob")
		r.RecheckAll(startedAt, true)
		if alice.closeReason() != "" || bob.closeReason() == "" || carol.closeReason() != "" {
			t.Errorf("close reasons: alice %q, bob %q, carol (lost access earlier) %q", alice.closeReason(), bob.closeReason(), carol.closeReason())
		}
		r.Stop(context.Background())
	})
}
