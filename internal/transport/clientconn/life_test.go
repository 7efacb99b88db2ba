package clientconn_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
)

func TestTheFirstReasonToCloseCountsAndIsSaidLast(t *testing.T) {
	r := newRig(t)
	r.member("alice", "c1")
	s := r.in("alice")
	s.hearing("status.c1.*", "1")
	r.store("c1", "engine", "a")
	s.hears("MSG 1 a")
	if s.IsClosing() {
		t.Error("it is closing already")
	}
	s.Close(clienterr.CloseKicked("first"))
	s.Close(clienterr.CloseKicked("second"))
	if !s.IsClosing() || s.Context().Err() == nil {
		t.Error("it goes on")
	}
	testkit.Eventually(t, "it has left", s.hasLeft)
	s.hears("MSG 1 a", "END first")
	testkit.Eventually(t, "the hub has let it go", func() bool { return r.hub.Stats().Browsers == 0 })
	if st := r.access.Stats(); st.Credentials != st.IdleGrants {
		t.Errorf("its credential is in use: %+v", st)
	}
}

func TestAHubThatStopsTellsEveryBrowserAndTakesNoMore(t *testing.T) {
	r := newRig(t)
	all := []*speaker{r.in("alice"), r.in("bob"), r.connect(true)}
	if r.hub.IsStopping() || r.hub.Stats().Browsers != 3 {
		t.Fatalf("%+v", r.hub.Stats())
	}
	testkit.Must(t, r.hub.Stop(t.Context()))
	for _, s := range all {
		s.hears("END " + clienterr.CloseStopping().Reason)
	}
	if !r.hub.IsStopping() || r.hub.Stats().Browsers != 0 {
		t.Errorf("%+v", r.hub.Stats())
	}
	if r.hub.Serve(&clientconn.Browser{}) {
		t.Error("it serves")
	}
}

func TestAHubGivesUpOnABrowserThatStays(t *testing.T) {
	r := newRig(t)
	stay := make(chan struct{})
	s := r.staying(true, stay)
	testkit.Must(t, s.LogIn(session.Login{Token: "alice"}, ""))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	done := make(chan error, 1)
	go func() { done <- r.hub.Stop(ctx) }()
	testkit.Eventually(t, "it is told", s.IsClosing)
	if n := r.hub.Stats().Browsers; n != 1 || len(r.hub.LoggedIn("")) != 0 {
		t.Errorf("of %d browsers %d are logged in, while the last one is closing", n, len(r.hub.LoggedIn("")))
	}
	close(stay)
	if err := <-done; !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "clients are still connected") {
		t.Errorf("Stop says %v", err)
	}
}

func TestASlowBrowserIsClosed(t *testing.T) {
	r := newRig(t, func(o *clientconn.Options, _ *clientconn.Deps) { o.MaxQueueBytes = 10_000 })
	r.member("alice", "c1")
	s := r.connect(false)
	testkit.Must(t, s.LogIn(session.Login{Token: "alice"}, ""))
	s.hearing("status.c1.*", "1")
	text := strings.Repeat("x", 60_000)
	for range 1000 {
		if s.IsClosing() {
			break
		}
		r.store("c1", "engine", text)
	}
	testkit.Eventually(t, "it has left", s.hasLeft)
	testkit.Eventually(t, "the hub has let it go", func() bool { return r.hub.Stats().Browsers == 0 })
	if st := r.hub.Stats(); st.SlowCloses != 1 || st.Sheltered != 0 {
		t.Errorf("%+v", st)
	}
	if !strings.Contains(r.log.String(), "closed slow client") {
		t.Errorf("the log: %s", r.log)
	}
}

func ended(err error) clienterr.Closing {
	var end *clienterr.EndError
	if errors.As(err, &end) {
		return end.Closing
	}
	return clienterr.Closing{}
}

func TestALoginThatIsRefusedSaysWhy(t *testing.T) {
	r := newRig(t)
	r.denied = &session.Denial{Reason: "the token has expired", Final: true, User: "alice"}
	if why := ended(r.connect(true).LogIn(session.Login{Token: "alice"}, "")); !strings.Contains(why.Err, "the token has expired") || why.User != "alice" {
		t.Errorf("denied for good: %+v", why)
	}
	r.set(func() { r.denied = &session.Denial{Reason: "later"} })
	if why := ended(r.connect(true).LogIn(session.Login{Token: "alice"}, "")); why.Err != "" || why.Reason == "" {
		t.Errorf("denied for now: %+v", why)
	}
	r.set(func() { r.denied = nil })
	s := r.connect(true)
	s.refuses = limit.Result{Name: limit.ConnectionsPerUser, Limit: 1, Used: 1, Wanted: 1}
	if why := ended(s.LogIn(session.Login{Token: "alice"}, "")); why.RetryAfter <= 0 || !slices.Contains(s.users, "alice") {
		t.Errorf("too many of the user: %+v", why)
	}
}

func TestALoginMayJoinAtOnce(t *testing.T) {
	r := newRig(t)
	r.member("alice", "c1")
	s := r.connect(true)
	testkit.Must(t, s.LogIn(session.Login{Token: "alice"}, "c1"))
	if !s.Grant().Covers("c1") || r.asked() != 1 {
		t.Errorf("after %d verdicts it covers c1: %v", r.asked(), s.Grant().Covers("c1"))
	}
	if got := s.Login().Remote; got != s.Remote() {
		t.Errorf("the verdict was asked for %v", got)
	}
}

func TestAFreshTokenOfTheUserGoesOn(t *testing.T) {
	r := newRig(t)
	r.member("alice", "c1")
	s := r.in("alice")
	s.hearing("status.c1.*", "1")
	same, err := s.Switch("alice")
	if err != nil || same != s.Grant() {
		t.Errorf("the same token: %v, %v", same, err)
	}
	if st := r.access.Stats(); st.IdleGrants != 0 {
		t.Errorf("its own credential is not in use any more: %+v", st)
	}
	if _, err := s.Switch("bob"); err == nil || s.Grant().User != "alice" || s.Login().Token != "alice" {
		t.Errorf("another user's token: %v, and it is %s", err, s.Grant().User)
	}
	fresh, err := s.Switch("alice/2")
	if err != nil || fresh != s.Grant() || fresh == same || !fresh.Covers("c1") || s.Login().Token != "alice/2" {
		t.Errorf("a fresh token: %v, %v", fresh, err)
	}
	if st := r.access.Stats(); st.Credentials != 2 || st.IdleGrants != 1 {
		t.Errorf("after it: %+v", st)
	}
	r.store("c1", "engine", "a")
	s.hears("MSG 1 a")
}

func TestOperatorsSeeWhoIsThereAndWhatTheyHear(t *testing.T) {
	r := newRig(t)
	r.member("alice", "c1", "c2")
	r.member("bob", "c1")
	r.connect(true) // has not logged in
	a, b, more := r.in("alice"), r.in("bob"), r.in("alice")
	a.hearing("status.c1.tool", "1")
	a.hearing("status.c1.engine", "2")
	a.hearing("status.c2.engine", "3")
	a.hearing("_INBOX.x", "4")
	b.hearing("status.c1.*", "1")
	a.Answered(1500 * time.Microsecond)
	r.store("c1", "engine", "x")
	a.hears("MSG 2 x")
	b.hears("MSG 1 x")

	ids := func(f session.Filter) (ids []uint64) {
		for _, info := range r.hub.Sessions(f) {
			ids = append(ids, info.ID.Number)
		}
		return ids
	}
	for _, c := range []struct {
		filter session.Filter
		want   []uint64
	}{
		{session.Filter{}, []uint64{a.ID(), b.ID(), more.ID()}},
		{session.Filter{User: "alice"}, []uint64{a.ID(), more.ID()}},
		{session.Filter{After: a.ID()}, []uint64{b.ID(), more.ID()}},
		{session.Filter{Limit: 2}, []uint64{a.ID(), b.ID()}},
		{session.Filter{User: "nobody"}, nil},
	} {
		if got := ids(c.filter); !slices.Equal(got, c.want) {
			t.Errorf("%+v: %v, want %v", c.filter, got, c.want)
		}
	}
	info := r.hub.Sessions(session.Filter{Limit: 1})[0]
	var subjects []string
	for _, s := range info.Subscriptions {
		subjects = append(subjects, s.Subject)
	}
	if !slices.Equal(subjects, []string{"_INBOX.x", "status.c1.engine", "status.c1.tool", "status.c2.engine"}) || len(info.Conversations) != 2 {
		t.Errorf("it hears %v in %v", subjects, info.Conversations)
	}
	if info.User != "alice" || info.Address != "192.0.2.7" || info.Delivered != 1 || info.Subscriptions[1].Delivered != 1 ||
		info.SubscriptionChanges > 1 || info.RTTMilliseconds != 1.5 || !info.Expires.IsZero() {
		t.Errorf("%+v", info)
	}
	use := r.hub.Use("c1")
	if use.Connections != 2 || use.Users != 2 || use.Categories["engine"] != 2 || use.Categories["tool"] != 2 || use.Categories["info"] != 1 || len(use.Categories) != 6 {
		t.Errorf("c1: %+v", use)
	}
	if use := r.hub.Use("c2"); use.Connections != 1 || use.Users != 1 || len(use.Categories) != 1 {
		t.Errorf("c2: %+v", use)
	}
}

func TestAKickEndsTheConnectionsOfTheUser(t *testing.T) {
	r := newRig(t)
	a, b := r.in("alice"), r.in("bob")
	if n := r.hub.Kick("alice", "go away", "operator"); n != 1 {
		t.Errorf("%d were closed", n)
	}
	a.hears("END go away")
	if n := r.hub.Kick("bob", "", "operator"); n != 1 {
		t.Errorf("%d were closed", n)
	}
	b.hears("END " + clienterr.CloseByOperator().Reason)
	if n := r.hub.Kick("carol", "", "operator"); n != 0 {
		t.Errorf("%d of nobody were closed", n)
	}
}

// It says goodbye for a while, and is counted and told once.
func TestWhoIsBeingClosedIsNotThereForOperators(t *testing.T) {
	r := newRig(t)
	stay := make(chan struct{})
	s := r.staying(true, stay)
	testkit.Must(t, s.LogIn(session.Login{Token: "alice"}, ""))
	for i, want := range []int{1, 0} {
		if n := r.hub.Kick("alice", "go away", "operator"); n != want {
			t.Errorf("kick %d closed %d", i+1, n)
		}
	}
	close(stay)
	testkit.Eventually(t, "it has left", s.hasLeft)
}
