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

func TestCloseSendsOnlyFirstReason(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.login("alice")
	s.mustSubscribe("status.c1.*", "1")
	r.store("c1", "engine", "a")
	s.expectLines("MSG 1 a")
	if s.IsClosing() {
		t.Error("it is closing already")
	}
	s.Close(clienterr.CloseKicked("first"))
	s.Close(clienterr.CloseKicked("second"))
	if !s.IsClosing() || s.Context().Err() == nil {
		t.Error("the session is still open after Close")
	}
	testkit.Eventually(t, "the slot is released", s.isReleased)
	s.expectLines("MSG 1 a", "END first")
	testkit.Eventually(t, "the hub has removed the session", func() bool { return r.hub.Stats().Sessions == 0 })
	if st := r.access.Stats(); st.Credentials != st.IdleGrants {
		t.Errorf("its credential is in use: %+v", st)
	}
}

func TestStopClosesSessionsAndRejectsNewOnes(t *testing.T) {
	r := newFixture(t)
	all := []*testSession{r.login("alice"), r.login("bob"), r.connect(true)}
	if r.hub.IsStopping() || r.hub.Stats().Sessions != 3 {
		t.Fatalf("%+v", r.hub.Stats())
	}
	testkit.Must(t, r.hub.Stop(t.Context()))
	for _, s := range all {
		s.expectLines("END " + clienterr.CloseStopping().Reason)
	}
	if !r.hub.IsStopping() || r.hub.Stats().Sessions != 0 {
		t.Errorf("%+v", r.hub.Stats())
	}
	if r.hub.Serve(&clientconn.Session{}) {
		t.Error("it serves")
	}
}

func TestStopReportsSessionsStillOpenAtDeadline(t *testing.T) {
	r := newFixture(t)
	holdOpen := make(chan struct{})
	s := r.connectHeld(true, holdOpen)
	testkit.Must(t, s.LogIn(session.Login{Token: "alice"}, ""))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	done := make(chan error, 1)
	go func() { done <- r.hub.Stop(ctx) }()
	testkit.Eventually(t, "the session is closing", s.IsClosing)
	if n := r.hub.Stats().Sessions; n != 1 || len(r.hub.LoggedIn("")) != 0 {
		t.Errorf("%d sessions, %d logged in, while the last one is closing", n, len(r.hub.LoggedIn("")))
	}
	close(holdOpen)
	if err := <-done; !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "clients are still connected") {
		t.Errorf("Stop says %v", err)
	}
}

func TestSlowClientIsClosed(t *testing.T) {
	r := newFixture(t, func(o *clientconn.Options, _ *clientconn.Deps) { o.MaxQueueBytes = 10_000 })
	r.addMember("alice", "c1")
	s := r.connect(false)
	testkit.Must(t, s.LogIn(session.Login{Token: "alice"}, ""))
	s.mustSubscribe("status.c1.*", "1")
	text := strings.Repeat("x", 60_000)
	for range 1000 {
		if s.IsClosing() {
			break
		}
		r.store("c1", "engine", text)
	}
	testkit.Eventually(t, "the slot is released", s.isReleased)
	testkit.Eventually(t, "the hub has removed the session", func() bool { return r.hub.Stats().Sessions == 0 })
	if st := r.hub.Stats(); st.SlowCloses != 1 || st.QueuedBytes != 0 {
		t.Errorf("%+v", st)
	}
	if !strings.Contains(r.log.String(), "closed slow client") {
		t.Errorf("the log: %s", r.log)
	}
}

func closingOf(err error) clienterr.CloseReason {
	if end, ok := errors.AsType[*clienterr.EndError](err); ok {
		return end.CloseReason
	}
	return clienterr.CloseReason{}
}

func TestRejectedLoginReturnsReason(t *testing.T) {
	r := newFixture(t)
	r.denial = &session.Denial{Reason: "the token has expired", Final: true, User: "alice"}
	if closing := closingOf(r.connect(true).LogIn(session.Login{Token: "alice"}, "")); !strings.Contains(closing.Err, "the token has expired") || closing.User != "alice" {
		t.Errorf("permanent denial: %+v", closing)
	}
	r.set(func() { r.denial = &session.Denial{Reason: "later"} })
	if closing := closingOf(r.connect(true).LogIn(session.Login{Token: "alice"}, "")); closing.Err != "" || closing.Reason == "" {
		t.Errorf("transient denial: %+v", closing)
	}
	r.set(func() { r.denial = nil })
	s := r.connect(true)
	s.loginResult = limit.Result{Name: limit.ConnectionsPerUser, Limit: 1, Used: 1, Wanted: 1}
	if closing := closingOf(s.LogIn(session.Login{Token: "alice"}, "")); closing.RetryAfter <= 0 || !slices.Contains(s.users, "alice") {
		t.Errorf("user connection limit: %+v", closing)
	}
}

func TestLoginJoinsConversationInOneDecision(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.connect(true)
	testkit.Must(t, s.LogIn(session.Login{Token: "alice"}, "c1"))
	if !s.Grant().Covers("c1") || r.decisionCount() != 1 {
		t.Errorf("after %d decisions, grant covers c1: %v", r.decisionCount(), s.Grant().Covers("c1"))
	}
	if got := s.Login().Remote; got != s.Remote() {
		t.Errorf("login has remote address %v", got)
	}
}

func TestRefreshTokenKeepsSession(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.login("alice")
	s.mustSubscribe("status.c1.*", "1")
	same, err := s.RefreshToken("alice")
	if err != nil || same != s.Grant() {
		t.Errorf("the same token: %v, %v", same, err)
	}
	if st := r.access.Stats(); st.IdleGrants != 0 {
		t.Errorf("its own credential is not in use any more: %+v", st)
	}
	if _, err := s.RefreshToken("bob"); err == nil || s.Grant().User != "alice" || s.Login().Token != "alice" {
		t.Errorf("another user's token: %v, and it is %s", err, s.Grant().User)
	}
	fresh, err := s.RefreshToken("alice/2")
	if err != nil || fresh != s.Grant() || fresh == same || !fresh.Covers("c1") || s.Login().Token != "alice/2" {
		t.Errorf("a fresh token: %v, %v", fresh, err)
	}
	if st := r.access.Stats(); st.Credentials != 2 || st.IdleGrants != 1 {
		t.Errorf("after it: %+v", st)
	}
	r.store("c1", "engine", "a")
	s.expectLines("MSG 1 a")
}

func TestSessionsListConnectionsAndSubscriptions(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1", "c2")
	r.addMember("bob", "c1")
	r.connect(true) // has not logged in
	a, b, more := r.login("alice"), r.login("bob"), r.login("alice")
	a.mustSubscribe("status.c1.tool", "1")
	a.mustSubscribe("status.c1.engine", "2")
	a.mustSubscribe("status.c2.engine", "3")
	a.mustSubscribe("_INBOX.x", "4")
	b.mustSubscribe("status.c1.*", "1")
	a.RecordRTT(1500 * time.Microsecond)
	r.store("c1", "engine", "x")
	a.expectLines("MSG 2 x")
	b.expectLines("MSG 1 x")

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
		t.Errorf("subscribed to %v in %v", subjects, info.Conversations)
	}
	if info.User != "alice" || info.Address != "192.0.2.7" || info.Delivered != 1 || info.Subscriptions[1].Delivered != 1 ||
		info.SubscriptionChanges > 1 || info.RTTMilliseconds != 1.5 || !info.Expires.IsZero() {
		t.Errorf("%+v", info)
	}
	use := r.hub.ConversationUse("c1")
	if use.Connections != 2 || use.Users != 2 || use.Categories["engine"] != 2 || use.Categories["tool"] != 2 || use.Categories["info"] != 1 || len(use.Categories) != 6 {
		t.Errorf("c1: %+v", use)
	}
	if use := r.hub.ConversationUse("c2"); use.Connections != 1 || use.Users != 1 || len(use.Categories) != 1 {
		t.Errorf("c2: %+v", use)
	}
}

func TestKickClosesUserConnections(t *testing.T) {
	r := newFixture(t)
	a, b := r.login("alice"), r.login("bob")
	if n := r.hub.Kick("alice", "go away", "operator"); n != 1 {
		t.Errorf("%d were closed", n)
	}
	a.expectLines("END go away")
	if n := r.hub.Kick("bob", "", "operator"); n != 1 {
		t.Errorf("%d were closed", n)
	}
	b.expectLines("END " + clienterr.CloseByOperator().Reason)
	if n := r.hub.Kick("carol", "", "operator"); n != 0 {
		t.Errorf("closed %d connections of an unknown user", n)
	}
}

// A session takes a while to close, but must be counted and notified only once.
func TestKickSkipsClosingSession(t *testing.T) {
	r := newFixture(t)
	holdOpen := make(chan struct{})
	s := r.connectHeld(true, holdOpen)
	testkit.Must(t, s.LogIn(session.Login{Token: "alice"}, ""))
	for i, want := range []int{1, 0} {
		if n := r.hub.Kick("alice", "go away", "operator"); n != want {
			t.Errorf("kick %d closed %d", i+1, n)
		}
	}
	close(holdOpen)
	testkit.Eventually(t, "the slot is released", s.isReleased)
}
