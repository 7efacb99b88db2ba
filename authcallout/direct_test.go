package authcallout_test

import (
	"context"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestDecideMatchesCalloutConnection(t *testing.T) {
	t.Parallel()
	r := start(t, fixtureOptions{opts: authcallout.Options{GrantLifetime: time.Minute, MaxSubscriptions: 7, MaxCategories: 3, MaxConversations: 2}})
	for _, c := range []struct {
		name  string
		token string
		ask   session.AccessRequest
	}{
		{"nothing asked", token(t, "alice", time.Hour), session.AccessRequest{}},
		{"joined and wanted", token(t, "alice", time.Hour), session.AccessRequest{Join: "c2", Want: ids("c1")}},
		{"inaccessible conversations are omitted", token(t, "bob", time.Hour), session.AccessRequest{Want: ids("c1", "c2", "nope", "*", "c3")}},
		{"more than MaxConversations", token(t, "alice", time.Hour), session.AccessRequest{Want: ids("many1", "many2", "many3")}},
		{"token expires first", token(t, "alice", 20*time.Second), session.AccessRequest{}},
		{"another user's", token(t, "alice", time.Hour), session.AccessRequest{Join: "c3"}},
		{"invalid conversation id", token(t, "alice", time.Hour), session.AccessRequest{Join: "c3.>"}},
		{"no token", "", session.AccessRequest{}},
		{"no JWT", "letmein", session.AccessRequest{}},
		{"directory down", token(t, "alice", time.Hour), session.AccessRequest{Join: "broken"}},
		{"directory panics", token(t, "alice", time.Hour), session.AccessRequest{Join: "panic"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			login := session.Login{Token: c.token, Remote: clientAddr}
			for _, screened := range []bool{false, true} {
				if screened {
					login.Proof, _ = r.service.Screen(t.Context(), c.token)
				}
				got, err := r.service.Decide(t.Context(), login, c.ask)
				l := r.connect(t, c.ask, map[string]string{"auth_token": c.token})
				if l.denial != nil {
					var denial *session.Denial
					if !errors.As(err, &denial) || *denial != *l.denial {
						t.Errorf("screened %v: got %v, callout connection got %+v", screened, err, l.denial)
					}
					continue
				}
				want, err2 := r.parseGrant(l.jwt)
				if err != nil || err2 != nil {
					t.Fatalf("screened %v: got %v, callout connection got %v", screened, err, err2)
				}
				if d := got.Expires.Sub(want.Expires).Abs(); d > 30*time.Second {
					t.Errorf("it ends %v apart", d)
				}
				got.Expires = want.Expires
				got, want = comparableGrant(got), comparableGrant(want)
				if !reflect.DeepEqual(got, want) {
					t.Errorf("screened %v: got %+v, callout connection got %+v", screened, got, want)
				}
			}
		})
	}
}

// comparableGrant returns a copy of g with only its exported fields. The omitted permissions
// follow from the conversations and limits.
func comparableGrant(g *session.Grant) *session.Grant {
	return &session.Grant{
		User: g.User, Expires: g.Expires, Conversations: g.Conversations,
		MaxSubscriptions: g.MaxSubscriptions, MaxPayloadBytes: g.MaxPayloadBytes, MaxCategories: g.MaxCategories, MaxChanges: g.MaxChanges,
	}
}

func TestDecideCallsOnVerdict(t *testing.T) {
	t.Parallel()
	var decisions decisionRecorder
	r := start(t, fixtureOptions{opts: authcallout.Options{OnVerdict: decisions.add}})
	login := session.Login{Token: token(t, "alice", time.Hour), Remote: clientAddr}
	for join, denied := range map[status.ConversationID]bool{"c1": false, "c3": true} {
		before := len(decisions.all())
		_, err := r.service.Decide(t.Context(), login, session.AccessRequest{Join: join})
		if (err != nil) != denied {
			t.Errorf("%s: %v", join, err)
		}
		testkit.Eventually(t, "the decision to be reported", func() bool { return len(decisions.all()) > before })
		v := decisions.all()[before]
		if v.User != "alice" || v.Address != "203.0.113.9" || (v.Denial != nil) != denied || (v.Cause == authcallout.CauseConversation) != denied ||
			denied == (len(v.Conversations) == 1) || denied != v.Expires.IsZero() {
			t.Errorf("%s: reported %+v", join, v)
		}
	}
}

func TestDecideStopsOnCancel(t *testing.T) {
	t.Parallel()
	g := newBlockingDirectory()
	r := start(t, fixtureOptions{directory: g, opts: authcallout.Options{Workers: 1}})
	ctx, cancel := context.WithCancel(t.Context())
	outcome := make(chan error, 1)
	go func() { // exits on cancel
		_, err := r.service.Decide(ctx, session.Login{Token: token(t, "alice", time.Hour)}, session.AccessRequest{Join: "c1"})
		outcome <- err
	}()
	<-g.entered
	cancel()
	if err := <-outcome; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	testkit.Eventually(t, "the denial to be counted", func() bool { return r.service.Stats().Denied[authcallout.CauseGivenUp] == 1 })
	close(g.open) // unblock the directory
	if _, err := r.service.Decide(t.Context(), session.Login{Token: token(t, "alice", time.Hour)}, session.AccessRequest{}); err != nil {
		t.Errorf("next login: %v", err)
	}
}

func TestDecideFailsImmediatelyAfterStop(t *testing.T) {
	t.Parallel()
	r := start(t, fixtureOptions{})
	stop(t, r.service.Stop)
	_, err := r.service.Decide(t.Context(), session.Login{Token: token(t, "alice", time.Hour)}, session.AccessRequest{})
	var denial *session.Denial
	if err == nil || errors.As(err, &denial) {
		t.Errorf("got %v, want a transient error", err)
	}
}

func TestStopCompletesPendingDecideCalls(t *testing.T) {
	t.Parallel()
	g := newBlockingDirectory()
	r := start(t, fixtureOptions{directory: g, opts: authcallout.Options{Workers: 1}})
	outcome := make(chan error, 1)
	go func() { // exits after g.open is closed
		_, err := r.service.Decide(t.Context(), session.Login{Token: token(t, "alice", time.Hour)}, session.AccessRequest{Join: "c1"})
		outcome <- err
	}()
	<-g.entered
	stopped := make(chan error, 1)
	go func() { stopped <- r.service.Stop(context.Background()) }() // exits after g.open is closed
	close(g.open)
	if err := <-stopped; err != nil {
		t.Error(err)
	}
	if err := <-outcome; err != nil {
		t.Errorf("got %v", err)
	}
}
