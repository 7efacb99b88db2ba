//go:build integration

package gateway_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Clients must see the same behaviour however the gateway reaches the built-in callout, so the
// tests in this file run in every auth mode.

// calloutFixture is a gateway with the built-in callout and a directory that the test controls.
type calloutFixture struct {
	*fixture
	service    *authcallout.Service
	directory  *calloutDirectory
	authorizer access.Authorizer // nil with KeepLinks
}

// authModes are the ways in which a gateway can obtain authorization decisions.
var authModes = []struct {
	name       string
	keepLinks  bool
	authorizer func(*calloutFixture) access.Authorizer
}{
	{"in process", false, func(c *calloutFixture) access.Authorizer { return c.service }},
	{"callout connection", false, func(c *calloutFixture) access.Authorizer { return c.calloutConns }},
	{"persistent callout connection", true, func(*calloutFixture) access.Authorizer { return nil }},
}

// forEachAuthMode runs test once in each auth mode.
func forEachAuthMode(t *testing.T, opts gateway.Options, calloutOpts authcallout.Options, test func(t *testing.T, c *calloutFixture)) {
	for _, mode := range authModes {
		t.Run(mode.name, func(t *testing.T) {
			t.Parallel()
			opts := opts
			opts.KeepLinks = mode.keepLinks
			c := &calloutFixture{}
			c.fixture = newFixture(t, opts, func(d *gateway.Deps) {
				d.Verdicts = decideFunc(func(ctx context.Context, l session.Login, a session.AccessRequest) (*session.Grant, error) {
					return c.authorizer.Decide(ctx, l, a)
				})
				d.Screen = prevalidateFunc(func(ctx context.Context, token string) (session.Proof, *session.Denial) {
					return c.service.Screen(ctx, token)
				})
			})
			c.callout.set(func(c *fakeCallout) { c.silent = true })
			c.directory = &calloutDirectory{members: c.members}
			c.startCallout(calloutOpts)
			c.authorizer = mode.authorizer(c)
			c.members.set("c1", "alice", true)
			c.members.set("c2", "alice", true)
			test(t, c)
		})
	}
}

type decideFunc func(context.Context, session.Login, session.AccessRequest) (*session.Grant, error)

func (v decideFunc) Decide(ctx context.Context, l session.Login, a session.AccessRequest) (*session.Grant, error) {
	return v(ctx, l, a)
}

type prevalidateFunc func(context.Context, string) (session.Proof, *session.Denial)

func (s prevalidateFunc) Screen(ctx context.Context, token string) (session.Proof, *session.Denial) {
	return s(ctx, token)
}

func (c *calloutFixture) startCallout(opts authcallout.Options) {
	c.t.Helper()
	nc, err := c.engine.Connect(natsconf.ComponentCallout)
	testkit.Must(c.t, err)
	verifier, err := identity.New(identity.SharedSecret(testTokenSecret))
	testkit.Must(c.t, err)
	c.service, err = authcallout.New(nc, authcallout.Deps{
		ServerID: c.engine.ServerID, Issuer: c.keys.Issuer, Sessions: c.sessions, Verifier: verifier, Directory: c.directory,
	}, opts)
	testkit.Must(c.t, err)
	testkit.Must(c.t, c.service.Start(c.t.Context()))
	c.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
		defer cancel()
		testkit.Must(c.t, c.service.Stop(ctx))
		nc.Close()
	})
}

var testTokenSecret = []byte("a secret of tests, 32 bytes long")

func (c *calloutFixture) token(user status.UserID, ttl time.Duration) string {
	c.t.Helper()
	token, err := identity.Issue(testTokenSecret, user, ttl, time.Now())
	testkit.Must(c.t, err)
	return token
}

// loginAlice logs in a new client as alice.
func (c *calloutFixture) loginAlice() *testClient { return c.login(c.token("alice", time.Hour)) }

// loginRejected attempts a login, and returns the errors and close reason that the client
// receives.
func (c *calloutFixture) loginRejected(connect map[string]any, code ws.StatusCode) string {
	c.t.Helper()
	b := c.dial()
	body, err := json.Marshal(connect)
	testkit.Must(c.t, err)
	b.send("CONNECT " + string(body))
	return strings.Join(b.expectClosed(code), "") + b.closeReason
}

// calloutDirectory is the callout's view of the fixture's directory, with a hook for injecting
// failures.
type calloutDirectory struct {
	members *fakeDirectory

	mu   sync.Mutex
	hook func(ctx context.Context) error // called before each lookup, if set
}

func (b *calloutDirectory) setHook(hook func(ctx context.Context) error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hook = hook
}

func (b *calloutDirectory) Admits(ctx context.Context, id status.ConversationID, user status.UserID) (bool, error) {
	b.mu.Lock()
	hook := b.hook
	b.mu.Unlock()
	if hook != nil {
		if err := hook(ctx); err != nil {
			return false, err
		}
	}
	b.members.mu.Lock()
	defer b.members.mu.Unlock()
	return b.members.membership[id][user], nil
}

func (b *calloutDirectory) Conversation(_ context.Context, id status.ConversationID) (directory.Conversation, error) {
	found := directory.Conversation{ID: id}
	b.members.mu.Lock()
	defer b.members.mu.Unlock()
	for user, in := range b.members.membership[id] {
		if in {
			found.Members = append(found.Members, user)
		}
	}
	if len(found.Members) == 0 {
		return directory.Conversation{}, fmt.Errorf("%q: %w", string(id), directory.ErrNotFound)
	}
	return found, nil
}

func (*calloutDirectory) OfUser(context.Context, status.UserID, int) ([]status.ConversationID, error) {
	return nil, nil
}

func TestAuthModesIssueSameGrant(t *testing.T) {
	t.Parallel()
	limits := authcallout.Options{MaxSubscriptions: 3, MaxCategories: 2, ChangesPerMinute: 5}
	forEachAuthMode(t, gateway.Options{Limits: limit.Options{MeterRules: limit.MeterRules{Categories: limit.Rule{Value: 10}}}}, limits, func(t *testing.T, c *calloutFixture) {
		b := c.dial()
		b.connect(map[string]any{"auth_token": c.token("alice", time.Hour), "user": "c1"})
		if got := c.gateway.Stats().Verdicts; got != 1 {
			t.Fatalf("%d decisions for a login", got)
		}
		b.sub("status.c1.engine", "1") // already covered by the login
		if got := c.gateway.Stats().Verdicts; got != 1 {
			t.Fatalf("%d decisions, want 1: CONNECT named the conversation", got)
		}
		b.sub("status.c2.engine", "2")
		if got := c.gateway.Stats().Verdicts; got != 2 {
			t.Fatalf("%d decisions, want 2 after a SUB to a new conversation", got)
		}
		for operation, want := range map[string]string{
			"SUB status.c1.tool 3": "categories of 2",
			"SUB status.c3.tool 4": `conversation "c3" is not found or not yours`,
			"SUB status.*.tool 5":  "Permissions Violation",
			"SUB $SYS.> 6":         "Permissions Violation",
		} {
			b.send(operation)
			if got := b.expect("-ERR 'Permissions Violation for Subscription"); !strings.Contains(got, want) {
				t.Errorf("%s: %s, want %q", operation, got, want)
			}
		}
		b.sub("_INBOX.a", "7")
		b.send("SUB _INBOX.b 8")
		if got := b.expect("-ERR"); !strings.Contains(got, "this connection has 3 subscriptions") {
			t.Errorf("got %s", got)
		}
		c.store("c1", "engine", "hello")
		b.expectMsg("status.c1.engine 1 ")
		if st := c.service.Stats(); st.Granted != 2 || len(st.Denied) != 0 {
			t.Errorf("the callout counts %+v", st)
		}
	})
}

func TestAuthModesDenyIdentically(t *testing.T) {
	t.Parallel()
	forEachAuthMode(t, gateway.Options{Limits: limit.Options{FailedLogins: limit.Rule{Value: 1}}}, authcallout.Options{}, func(t *testing.T, c *calloutFixture) {
		forged, err := identity.Issue([]byte("another secret that is 32 bytes!"), "alice", time.Hour, time.Now())
		testkit.Must(t, err)
		expired, err := identity.Issue(testTokenSecret, "alice", time.Minute, time.Now().Add(-time.Hour))
		testkit.Must(t, err)
		for _, d := range []struct {
			connect map[string]any
			code    ws.StatusCode
			want    string
		}{
			{map[string]any{"auth_token": expired}, 1008, "Authorization Violation: token expired"},
			{map[string]any{"auth_token": c.token("alice", time.Hour), "user": "c3"}, 1008, `Authorization Violation: conversation "c3" is not found or not yours`},
			{map[string]any{"auth_token": forged}, 1008, "Authorization Violation: token has a wrong signature"},
			{map[string]any{"auth_token": forged}, 1013, "1 failed logins from this address"},
		} {
			if got := c.loginRejected(d.connect, d.code); !strings.Contains(got, d.want) {
				t.Errorf("got %q, want %q", got, d.want)
			}
		}
		c.loginAlice() // from the same address
		if st := c.service.Stats(); st.Granted != 1 || st.Denied[authcallout.CauseToken] != 3 {
			t.Errorf("the callout counts %+v", st)
		}
		var denied []string
		for _, rec := range c.auditRecords() {
			if rec.Kind == audit.KindDenied {
				denied = append(denied, fmt.Sprintf("%s %s %d", rec.User, rec.Address, rec.Code))
			}
		}
		if got := strings.Join(denied, "; "); strings.Count(got, "127.0.0.1 1008") != 3 || !strings.Contains(got, "alice 127.0.0.1 1008") {
			t.Errorf("the audit has %s", got)
		}
	})
}

// Without pre-validation, the callout must verify the token itself.
func TestAuthModesVerifyTokenWithoutPrevalidation(t *testing.T) {
	t.Parallel()
	forEachAuthMode(t, gateway.Options{}, authcallout.Options{}, func(t *testing.T, c *calloutFixture) {
		if c.authorizer == nil {
			return // persistent connections use the same code
		}
		login := session.Login{}
		ask := func(token string) error {
			login.Token = token
			_, err := c.authorizer.Decide(t.Context(), login, session.AccessRequest{})
			return err
		}
		good := c.token("alice", time.Hour)
		testkit.Must(t, ask(good))
		denial, ok := ask("letmein").(*session.Denial)
		if !ok || !denial.Final || !denial.BadToken {
			t.Errorf("got %v", denial)
		}
		// A proof is valid only for its own token and for the service that created it.
		proof, _ := c.service.Screen(t.Context(), good)
		login.Proof = proof
		if err := ask("letmein"); err == nil {
			t.Error("an invalid token was accepted with another token's proof")
		}
		login.Proof = fakeProof("alice")
		if err := ask("letmein"); err == nil {
			t.Error("a forged proof was accepted")
		}
	})
}

func TestAuthModesTreatDirectoryFailureAsTransient(t *testing.T) {
	t.Parallel()
	for name, hook := range map[string]func(ctx context.Context) error{
		"down":  func(context.Context) error { return fmt.Errorf("dial 10.0.0.7: %w", directory.ErrUnavailable) },
		"slow":  func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		"panic": func(context.Context) error { panic("no such table") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			forEachAuthMode(t, gateway.Options{LoginTimeout: testkit.WaitLimit}, authcallout.Options{Timeout: time.Second}, func(t *testing.T, c *calloutFixture) {
				connected := c.loginAlice()
				var lookups atomic.Int32
				c.directory.setHook(func(ctx context.Context) error { lookups.Add(1); return hook(ctx) })
				// Expect a close without -ERR, which would stop clients from reconnecting.
				got := c.loginRejected(map[string]any{"auth_token": c.token("alice", time.Hour), "user": "c1"}, 1013)
				if strings.Contains(got, "-ERR") || strings.Contains(got, "10.0.0.7") {
					t.Errorf("the login got %q", got)
				}
				// A SUB is retried. The tests of natsws cover the close after LoginTimeout.
				lookups.Store(0)
				connected.send("SUB status.c1.engine 1", "PING")
				testkit.Eventually(t, "the SUB is retried", func() bool { return lookups.Load() >= 2 })
				c.directory.setHook(nil)
				connected.expect("PONG") // the callout has recovered
				c.store("c1", "engine", "hello")
				connected.expectMsg("status.c1.engine 1 ")
				b := c.dial()
				b.connect(map[string]any{"auth_token": c.token("alice", time.Hour), "user": "c1"})
			})
		})
	}
}

func TestLoginTimeoutClosesUndecidedLogin(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{LoginTimeout: 50 * time.Millisecond, VerdictTimeout: time.Hour}, func(d *gateway.Deps) {
		d.Verdicts = decideFunc(func(ctx context.Context, _ session.Login, _ session.AccessRequest) (*session.Grant, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
	})
	b := r.dial()
	b.send(`CONNECT {"auth_token":"alice"}`)
	if errs := b.expectClosed(1013); len(errs) > 0 {
		t.Errorf("got %q", errs)
	}
}

func TestAuthModesRejectLoginWhenQueueIsFull(t *testing.T) {
	t.Parallel()
	forEachAuthMode(t, gateway.Options{}, authcallout.Options{Workers: 1, QueueLength: 1, Timeout: testkit.WaitLimit}, func(t *testing.T, c *calloutFixture) {
		blocked, open := make(chan struct{}, 8), make(chan struct{})
		unblock := sync.OnceFunc(func() { close(open) })
		t.Cleanup(unblock) // otherwise the callout cannot stop
		c.directory.setHook(func(context.Context) error { blocked <- struct{}{}; <-open; return nil })
		logins := 0
		login := func() *testClient {
			logins++ // logins with the same token would share a decision
			b := c.dial()
			b.send(fmt.Sprintf(`CONNECT {"auth_token":%q,"user":"c1"}`, c.token("alice", time.Duration(logins)*time.Hour)), "PING")
			return b
		}
		working := login()
		<-blocked
		waiting := login()
		testkit.Eventually(t, "one waits", func() bool { return c.service.Stats().Queued == 1 })
		if errs := login().expectClosed(1013); len(errs) > 0 {
			t.Errorf("login with a full queue got %q", errs)
		}
		if got := c.service.Stats().Denied[authcallout.CauseQueueFull]; got != 1 {
			t.Errorf("%d are counted", got)
		}
		unblock()
		working.expect("PONG")
		waiting.expect("PONG")
	})
}

func TestAuthModesAllowReconnectAfterKick(t *testing.T) {
	t.Parallel()
	forEachAuthMode(t, gateway.Options{}, authcallout.Options{}, func(t *testing.T, c *calloutFixture) {
		token := c.token("alice", time.Hour)
		b := c.login(token)
		b.sub("status.c1.engine", "1")
		if n := c.gateway.Kick("alice", "go away", "operator"); n != 1 {
			t.Fatalf("%d kicked", n)
		}
		b.expectClosed(1001)
		if b.closeReason != "go away" {
			t.Errorf("close reason is %q", b.closeReason)
		}
		c.login(token).sub("status.c1.engine", "1")
	})
}

func TestAuthModesEndSubscriptionsOnAccessLoss(t *testing.T) {
	t.Parallel()
	forEachAuthMode(t, gateway.Options{}, authcallout.Options{}, func(t *testing.T, c *calloutFixture) {
		b := c.loginAlice()
		b.sub("status.c1.engine", "1")
		b.sub("status.c2.engine", "2")
		c.members.set("c1", "alice", false)
		c.gateway.AccessChanged("c1")
		if got := b.expect("-ERR"); !strings.Contains(got, `your access to conversation "c1" has ended`) {
			t.Errorf("got %s", got)
		}
		b.send("SUB status.c1.engine 3")
		b.expect("-ERR")
		c.store("c1", "engine", "not for her")
		c.store("c2", "engine", "hers")
		b.expectMsg("status.c2.engine 2 ")
		c.members.set("c1", "alice", true)
		b.sub("status.c1.engine", "4")
	})
}

func TestAuthModesApplyAccessLossWhileDirectoryIsDown(t *testing.T) {
	t.Parallel()
	forEachAuthMode(t, gateway.Options{}, authcallout.Options{}, func(t *testing.T, c *calloutFixture) {
		b := c.loginAlice()
		b.sub("status.c1.engine", "1")
		b.sub("status.c2.engine", "2")
		c.directory.setHook(func(context.Context) error { return directory.ErrUnavailable })
		c.members.set("c1", "alice", false)
		c.gateway.AccessChanged("c1")
		if got := b.expect("-ERR"); !strings.Contains(got, `your access to conversation "c1" has ended`) {
			t.Errorf("got %s", got)
		}
		c.store("c1", "engine", "not for her")
		c.store("c2", "engine", "hers")
		b.expectMsg("status.c2.engine 2 ")
	})
}

func TestAuthModesRenewGrantWhileTokenIsValid(t *testing.T) {
	t.Parallel()
	forEachAuthMode(t, gateway.Options{}, authcallout.Options{GrantLifetime: 20 * time.Second}, func(t *testing.T, c *calloutFixture) {
		b := c.loginAlice()
		b.sub("status.c1.engine", "1")
		granted := c.service.Stats().Granted
		for c.service.Stats().Granted == granted && c.gateway.Stats().Sockets > 0 { // ends on renewal or on expiry
			time.Sleep(10 * time.Millisecond)
		}
		c.store("c1", "engine", "hello")
		b.expectMsg("status.c1.engine 1 ")
	})
}

func TestAuthModesExpireGrantWithToken(t *testing.T) {
	t.Parallel()
	forEachAuthMode(t, gateway.Options{}, authcallout.Options{}, func(t *testing.T, c *calloutFixture) {
		b := c.login(c.token("alice", shortLifetime))
		if errs := b.expectClosed(1000); len(errs) > 0 || !strings.Contains(b.closeReason, "expired") {
			t.Errorf("got errors %q, reason %q", errs, b.closeReason)
		}
	})
}

func TestAuthModesRefreshToken(t *testing.T) {
	t.Parallel()
	forEachAuthMode(t, gateway.Options{}, authcallout.Options{}, func(t *testing.T, c *calloutFixture) {
		b := c.login(c.token("alice", 10*time.Minute))
		b.sub("_INBOX.a", "1")
		b.sub("status.c1.engine", "2")
		for _, f := range []struct{ token, want string }{
			{c.token("bob", time.Hour), "another user's"},
			{"letmein", `"code":401`},
			{c.token("alice", time.Hour), `"expires"`},
		} {
			b.send(fmt.Sprintf("PUB gateway.token _INBOX.a %d", len(f.token)), f.token)
			if got := b.expectMsg("_INBOX.a 1 "); !strings.Contains(got, f.want) {
				t.Errorf("got %s, want %s", got, f.want)
			}
		}
		info := c.gateway.Sessions(session.Filter{User: "alice"})
		if len(info) != 1 || time.Until(info[0].Expires) < 50*time.Minute {
			t.Errorf("it has %+v", info)
		}
		c.store("c1", "engine", "hello")
		b.expectMsg("status.c1.engine 2 ")
	})
}

func TestAuthModesExplainMatchesResult(t *testing.T) {
	t.Parallel()
	forEachAuthMode(t, gateway.Options{}, authcallout.Options{MaxCategories: 1}, func(t *testing.T, c *calloutFixture) {
		explain := func(subject string) session.Explanation {
			x, err := c.gateway.Explain(t.Context(), session.Question{User: "alice", Subject: subject}, gateway.Evidence{
				Conversation: c.directory.Conversation, Grant: c.service.Preview,
				Blocked:     func(status.UserID) *session.Denial { return nil },
				TokensSince: func(status.UserID) time.Time { return time.Time{} },
			})
			testkit.Must(t, err)
			return x
		}
		for i, subject := range []string{"status.c1.engine", "status.c1.*", "status.c3.engine", "$SYS.>", "presence.c2"} {
			next := explain(subject) // explains the future connection
			b := c.login(c.token("alice", time.Duration(i+1)*time.Hour))
			current := explain(subject)
			b.send("SUB "+subject+" 1", "PING")
			answer := strings.TrimSuffix(strings.TrimPrefix(b.readLine(), "-ERR '"), "'")
			if answer == "PONG" {
				answer = ""
			}
			for _, x := range []session.Explanation{withoutCodes(t, next), withoutCodes(t, current)} {
				if x.Allowed != (answer == "") || x.Answer != answer {
					t.Errorf("%s: explained as %v %q, but got %q", subject, x.Allowed, x.Answer, answer)
				}
			}
			_ = b.conn.Close()
			testkit.Eventually(t, "the session is gone", func() bool { return len(c.gateway.Sessions(session.Filter{User: "alice"})) == 0 })
		}
	})
}

func TestAuthModesRejectLoginWhileServerIsDown(t *testing.T) {
	t.Parallel()
	forEachAuthMode(t, gateway.Options{}, authcallout.Options{}, func(t *testing.T, c *calloutFixture) {
		testkit.Must(t, c.engine.Stop(t.Context()))
		if got := c.loginRejected(map[string]any{"auth_token": c.token("alice", time.Hour)}, 1013); strings.Contains(got, "-ERR") {
			t.Errorf("got %q, which would stop the client from reconnecting", got)
		}
	})
}

func TestAuthModesWorkAfterServerRestart(t *testing.T) {
	t.Parallel()
	forEachAuthMode(t, gateway.Options{}, authcallout.Options{}, func(t *testing.T, c *calloutFixture) {
		_, err := c.engine.Restart(t.Context())
		testkit.Must(t, err)
		testkit.Eventually(t, "the callout has reconnected", func() bool {
			b := c.dial()
			b.send(fmt.Sprintf(`CONNECT {"auth_token":%q}`, c.token("alice", time.Hour)), "PING")
			return b.readLine() == "PONG"
		})
		c.loginAlice().sub("status.c1.engine", "1")
	})
}
