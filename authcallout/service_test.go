package authcallout_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func ids(ids ...status.ConversationID) []status.ConversationID { return ids }

func TestGrantCoversOnlyAllowedConversations(t *testing.T) {
	t.Parallel()
	r := start(t, fixtureOptions{})
	for _, c := range []struct {
		name string
		user status.UserID
		ask  session.AccessRequest
		want []status.ConversationID
	}{
		{"nothing requested", "alice", session.AccessRequest{}, nil},
		{"owner joins", "alice", session.AccessRequest{Join: "c1"}, ids("c1")},
		{"a member joins", "bob", session.AccessRequest{Join: "c2"}, ids("c2")},
		{"joined and wanted", "alice", session.AccessRequest{Join: "c2", Want: ids("c1")}, ids("c1", "c2")},
		{"wanted twice", "alice", session.AccessRequest{Join: "c1", Want: ids("c1", "c1")}, ids("c1")},
		{"another user's conversation is omitted", "bob", session.AccessRequest{Want: ids("c1", "c2", "c3")}, ids("c2", "c3")},
		{"unknown conversation is omitted", "bob", session.AccessRequest{Join: "c3", Want: ids("nope")}, ids("c3")},
		{"wildcards are omitted", "alice", session.AccessRequest{Want: ids("*", ">", "c1.>", "")}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := r.connect(t, c.ask, map[string]string{"auth_token": token(t, c.user, time.Hour)})
			if l.reply != "PONG" || l.denial != nil {
				t.Fatalf("server says %q, denial %v", l.reply, l.denial)
			}
			claims, err := jwt.DecodeUserClaims(l.jwt)
			if err != nil {
				t.Fatal(err)
			}
			var sub, pub = jwt.StringList{"_INBOX.>", "latest." + claims.Name}, jwt.StringList{"gateway.subscriptions", "gateway.token", "gateway.options"}
			for _, id := range c.want {
				sub = append(sub, "status."+string(id)+".*", "presence."+string(id))
				pub = append(pub, "edge."+string(id)+".join", "edge."+string(id)+".presence", "edge."+string(id)+".history")
			}
			if got := claims.Sub.Allow; strings.Join(got, " ") != strings.Join(sub, " ") {
				t.Errorf("subscribe: %v, want %v", got, sub)
			}
			if got := claims.Pub.Allow; strings.Join(got, " ") != strings.Join(pub, " ") {
				t.Errorf("publish: %v, want %v", got, pub)
			}
			if claims.Name != string(c.user) || claims.Audience != "STATUS" {
				t.Errorf("name %q, audience %q", claims.Name, claims.Audience)
			}
		})
	}
}

func TestGrantContainsConfiguredLimits(t *testing.T) {
	t.Parallel()
	r := start(t, fixtureOptions{opts: authcallout.Options{MaxSubscriptions: 7, MaxPayloadBytes: 1000, MaxCategories: 3, ChangesPerMinute: 4, MaxConversations: 2}})
	l := r.connect(t, session.AccessRequest{Want: ids("many1", "many2", "many3")}, map[string]string{"pass": token(t, "alice", time.Hour)})
	claims, err := jwt.DecodeUserClaims(l.jwt)
	if err != nil {
		t.Fatalf("%v, %v", err, l.denial)
	}
	if claims.Limits.Subs != 7 || claims.Limits.Payload != 1000 {
		t.Errorf("limits %+v", claims.Limits.NatsLimits)
	}
	if got := strings.Join(claims.Tags, " "); got != "categories:3 changes:4 categories_per_conversation:10 wildcards:exempt" {
		t.Errorf("tags %q", got)
	}
	if len(claims.Pub.Allow) != 3+2*len(status.EdgeVerbs()) {
		t.Errorf("publish %v, want two conversations", claims.Pub.Allow)
	}
	if got := strings.Join(claims.AllowedConnectionTypes, " "); got != "IN_PROCESS" {
		t.Errorf("connection types %q", got)
	}
	g, err := r.parseGrant(l.jwt)
	if err != nil || len(g.Conversations) != 2 {
		t.Errorf("grant %+v, %v", g, err)
	}
}

func TestGrantExpiryIsMinOfTokenAndLifetime(t *testing.T) {
	r := start(t, fixtureOptions{opts: authcallout.Options{GrantLifetime: time.Minute}})
	for _, c := range []struct {
		name string
		ttl  time.Duration
		want time.Duration
	}{
		{"token expires first", 20 * time.Second, 20 * time.Second},
		{"lifetime ends first", time.Hour, time.Minute},
	} {
		t.Run(c.name, func(t *testing.T) {
			now := time.Now()
			l := r.connect(t, session.AccessRequest{}, map[string]string{"auth_token": token(t, "alice", c.ttl)})
			g, err := r.parseGrant(l.jwt)
			if err != nil {
				t.Fatalf("%v, %v", err, l.denial)
			}
			if off := g.Expires.Sub(now.Add(c.want)); off > time.Since(now)+time.Second || off < -2*time.Second {
				t.Errorf("expires in %v, want %v", g.Expires.Sub(now), c.want)
			}
		})
	}
}

func TestDenials(t *testing.T) {
	t.Parallel()
	r := start(t, fixtureOptions{})
	good := token(t, "alice", time.Hour)
	forged, err := identity.Issue([]byte("another secret that is 32 bytes!"), "alice", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	expired, err := identity.Issue(tokenSecret, "alice", time.Minute, time.Now().Add(-time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name   string
		token  string
		ask    session.AccessRequest
		reason string
		final  bool
	}{
		{"no token", "", session.AccessRequest{}, identity.ErrEmpty.Reason, true},
		{"an expired token", expired, session.AccessRequest{}, "token expired: get a fresh one", true},
		{"a forged token", forged, session.AccessRequest{}, identity.ErrWrongSignature.Reason, true},
		{"no JWT at all", "letmein", session.AccessRequest{}, identity.ErrMalformed.Reason, true},
		{"another user's conversation", good, session.AccessRequest{Join: "c3"}, `conversation "c3" is not found or not yours`, true},
		{"an unknown conversation", good, session.AccessRequest{Join: "c4"}, `conversation "c4" is not found or not yours`, true},
		{"a wildcard as conversation", good, session.AccessRequest{Join: "*"}, `conversation "*" is not found or not yours`, true},
		{"denied join with allowed extras", good, session.AccessRequest{Join: "c3", Want: ids("c1")}, `conversation "c3" is not found or not yours`, true},
		{"directory error", good, session.AccessRequest{Join: "broken"}, "access cannot be checked at the moment: try again", false},
		{"directory error on an optional conversation", good, session.AccessRequest{Join: "c1", Want: ids("broken")}, "access cannot be checked at the moment: try again", false},
		{"directory timeout", good, session.AccessRequest{Join: "slow"}, "the authorization took too long: try again", false},
		{"directory panic", good, session.AccessRequest{Join: "panic"}, "the authorization failed: try again", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := r
			if c.ask.Join == "slow" { // only this case waits out the timeout
				r = start(t, fixtureOptions{opts: authcallout.Options{Timeout: time.Second}})
				defer testkit.Eventually(t, "a login succeeds after the timeout", func() bool {
					return r.connect(t, session.AccessRequest{Join: "c1"}, map[string]string{"auth_token": good}).reply == "PONG"
				})
			}
			l := r.connect(t, c.ask, map[string]string{"auth_token": c.token})
			if l.reply != "-ERR 'Authorization Violation'" {
				t.Errorf("server says %q", l.reply)
			}
			if l.denial == nil || l.jwt != "" {
				t.Fatalf("denial %v, jwt %q", l.denial, l.jwt)
			}
			if l.denial.Reason != c.reason || l.denial.Final != c.final {
				t.Errorf("denial %q final %v, want %q final %v", l.denial.Reason, l.denial.Final, c.reason, c.final)
			}
			if l.elapsed > testkit.WaitLimit {
				t.Errorf("took %v: the login must not wait for the server's timeout", l.elapsed)
			}
		})
	}
	// The service still works after the panic and the other failures.
	if l := r.connect(t, session.AccessRequest{Join: "c1"}, map[string]string{"auth_token": good}); l.reply != "PONG" {
		t.Errorf("after the denials the server says %q, %v", l.reply, l.denial)
	}
}

func TestCalloutIgnoresConnectUserField(t *testing.T) {
	t.Parallel()
	r := start(t, fixtureOptions{})
	l := r.connect(t, session.AccessRequest{}, map[string]string{"auth_token": token(t, "alice", time.Hour), "user": "c3"})
	if l.reply != "PONG" {
		t.Errorf("server says %q, %v", l.reply, l.denial)
	}
}

func TestOnVerdictReceivesGrantsAndDenials(t *testing.T) {
	t.Parallel()
	var decisions decisionRecorder
	r := start(t, fixtureOptions{opts: authcallout.Options{OnVerdict: decisions.add}})
	r.connect(t, session.AccessRequest{Join: "c1"}, map[string]string{"auth_token": token(t, "alice", time.Hour)})
	// A decision is reported after its reply, so the next login could overtake it.
	testkit.Eventually(t, "the first decision", func() bool { return len(decisions.all()) == 1 })
	r.connect(t, session.AccessRequest{Join: "c1"}, map[string]string{"auth_token": token(t, "bob", time.Hour)})
	testkit.Eventually(t, "two decisions", func() bool { return len(decisions.all()) == 2 })

	granted, denied := decisions.all()[0], decisions.all()[1]
	if granted.Denial != nil || granted.User != "alice" || len(granted.Conversations) != 1 || granted.Address != "203.0.113.9" || granted.Duration <= 0 {
		t.Errorf("granted: %+v", granted)
	}
	if denied.Denial == nil || denied.User != "bob" || denied.Cause != authcallout.CauseConversation || denied.Key.ServerID != r.engine.ServerID() {
		t.Errorf("denied: %+v", denied)
	}
	s := r.service.Stats()
	if s.Granted != 1 || s.Denied[authcallout.CauseConversation] != 1 || len(s.Denied) != 1 {
		t.Errorf("stats %+v", s)
	}
}
