package access_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestWhoHasLostSomethingUnnoticedIsClosedBeforeAnythingElseIsHandedOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		screen := &revoked{}
		r := newRig(t, func(_ *access.Options, d *access.Deps) { d.Screen = screen })
		for _, user := range []string{"alice", "bob"} {
			r.member("c1", user, true)
		}
		began := time.Now()
		alice, bob, carol := r.in(1, "alice"), r.in(2, "bob"), r.in(3, "carol")
		testkit.Must(t, alice.join("c1"))
		testkit.Must(t, bob.join("c1"))
		r.member("c1", "bob", false)
		screen.user.Store(userOf("carol"))
		r.LookAgain(began, false)
		if alice.why() != "" || bob.why() != "" || carol.why() == "" {
			t.Errorf("tokens: alice was closed %q, bob %q, carol %q", alice.why(), bob.why(), carol.why())
		}
		r.LookAgain(began, true)
		if alice.why() != "" || bob.why() == "" {
			t.Errorf("conversations: alice was closed %q, bob %q", alice.why(), bob.why())
		}
		r.Stop(context.Background())
	})
}

// The review leaves to a browser what came until then, and that waits here for everybody to be
// looked at: it was published when access had ended.
func TestWhoHasLostSomethingByAReviewMeanwhileIsClosedAsWell(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for _, user := range []string{"alice", "bob", "carol"} {
			r.member("c1", user, true)
		}
		alice, bob, carol := r.in(1, "alice"), r.in(2, "bob"), r.in(3, "carol")
		for _, b := range []*browser{alice, bob, carol} {
			testkit.Must(t, b.join("c1"))
		}
		loses := func(user string) {
			r.member("c1", user, false)
			r.Changed("c1")
			time.Sleep(time.Second)
		}
		loses("carol")
		began := time.Now()
		loses("bob")
		r.LookAgain(began, true)
		if alice.why() != "" || bob.why() == "" || carol.why() != "" {
			t.Errorf("alice was closed %q, bob %q, and carol, who lost it before, %q", alice.why(), bob.why(), carol.why())
		}
		r.Stop(context.Background())
	})
}
