//go:build e2e

package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	shipped "github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// authorizer is an external auth callout service, as described in
// docs/how-to/external-auth-callout.md. It relies only on nats-server's auth callout protocol.
// Its tokens are session names, and it applies its own access rule.
type authorizer struct {
	nc             *nats.Conn
	user, issuer   nkeys.KeyPair // connection key and signing key
	natsConf, conf string        // paths of the configuration files

	mu       sync.Mutex // guards the fields below
	lifetime time.Duration
	silent   bool
	change   func(*jwt.UserClaims)
	requests []string // the CONNECT user field of each request
}

// newAuthorizer creates an authorizer and the configuration files that delegate logins to it.
func newAuthorizer(t *testing.T, settings string) *authorizer {
	t.Helper()
	a := &authorizer{lifetime: time.Hour, change: func(*jwt.UserClaims) {}}
	var err error
	if a.user, err = nkeys.CreateUser(); err != nil {
		t.Fatal(err)
	}
	if a.issuer, err = nkeys.CreateAccount(); err != nil {
		t.Fatal(err)
	}
	natsConf := string(shipped.DefaultNATSConfig())
	for _, change := range [][2]string{
		{`subscribe: { allow: ["$SYS.REQ.USER.AUTH"] }
          allow_responses: { max: 1, expires: "1m" } } }`,
			`subscribe: { allow: ["$SYS.REQ.USER.AUTH", "$SYS._INBOX.>"] }
          allow_responses: { max: 1, expires: "1m" } } }
      { nkey: ` + publicKey(t, a.user) + `, permissions: {
          subscribe: { allow: ["$SYS.REQ.USER.AUTH"] }
          allow_responses: { max: 1, expires: "1m" } } }`},
		{"issuer: $ISSUER_KEY", "issuer: " + publicKey(t, a.issuer)},
		{"$SERVICE_KEY, $OPERATOR_KEY, $VIEWER_KEY, $LIMITED_KEY, $SYSTEM_KEY\n", "$SERVICE_KEY, $OPERATOR_KEY, $VIEWER_KEY, $LIMITED_KEY, $SYSTEM_KEY, " + publicKey(t, a.user) + "\n"},
	} {
		if !strings.Contains(natsConf, change[0]) {
			t.Fatalf("nats.conf has no %q", change[0])
		}
		natsConf = strings.Replace(natsConf, change[0], change[1], 1)
	}
	dir := t.TempDir()
	a.natsConf, a.conf = filepath.Join(dir, "nats.conf"), filepath.Join(dir, "statuswire.conf")
	for file, text := range map[string]string{a.natsConf: natsConf, a.conf: "callout { external: true }\n" + settings} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return a
}

func publicKey(t *testing.T, kp nkeys.KeyPair) string {
	t.Helper()
	public, err := kp.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	return public
}

// serve connects the authorizer to the server over TCP and handles requests.
func (a *authorizer) serve(t *testing.T, s *statuswire) {
	t.Helper()
	var err error
	if a.nc, err = nats.Connect(s.NATS, nats.Nkey(publicKey(t, a.user), a.user.Sign), nats.Timeout(testkit.WaitLimit)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.nc.Close)
	if _, err := a.nc.QueueSubscribe("$SYS.REQ.USER.AUTH", "callouts", a.handle); err != nil {
		t.Fatal(err)
	}
	if err := a.nc.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
}

// handle authenticates one login request and sends the signed response.
func (a *authorizer) handle(m *nats.Msg) {
	req, err := jwt.DecodeAuthorizationRequestClaims(string(m.Data))
	if err != nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.requests = append(a.requests, req.ConnectOptions.Username)
	if a.silent {
		return
	}
	resp := jwt.NewAuthorizationResponseClaims(req.UserNkey)
	resp.Audience = req.Server.ID
	if user, ok := strings.CutPrefix(req.ConnectOptions.Token, "session-of-"); ok {
		resp.Jwt, err = a.grant(req, user)
	} else {
		resp.Error = "there is no session 4711 in db.internal"
	}
	if err != nil {
		return
	}
	if signed, err := resp.Encode(a.issuer); err == nil {
		_ = m.Respond([]byte(signed))
	}
}

func (a *authorizer) grant(req *jwt.AuthorizationRequestClaims, user string) (string, error) {
	c := jwt.NewUserClaims(req.UserNkey)
	c.Name, c.Audience, c.Expires = user, "STATUS", time.Now().Add(a.lifetime).Unix()
	c.AllowedConnectionTypes = jwt.StringList{jwt.ConnectionTypeInProcess}
	c.Limits.Subs = 4
	c.Tags = jwt.TagList{"categories:2"}
	c.Sub.Allow = jwt.StringList{"_INBOX.>"}
	c.Pub.Allow = jwt.StringList{"gateway.subscriptions", "gateway.token"}
	for id := range strings.SplitSeq(req.ConnectOptions.Username, ",") {
		if id == "" || strings.HasPrefix(id, "secret") { // the access rule
			continue
		}
		c.Sub.Allow.Add("status."+id+".*", "presence."+id)
		c.Pub.Allow.Add("edge."+id+".join", "edge."+id+".history", "edge."+id+".presence")
	}
	a.change(c)
	return c.Encode(a.issuer)
}

func (a *authorizer) set(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
}

func (a *authorizer) count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.requests)
}

// startExternal starts a server whose logins the authorizer decides.
func startExternal(t *testing.T, settings string) (*statuswire, *authorizer) {
	t.Helper()
	a := newAuthorizer(t, settings)
	s := startStatuswire(t, "--config", a.conf, "--nats", a.natsConf)
	a.serve(t, s)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.run(t, "conversation", "create", "c2", "--owner", "alice")
	s.run(t, "conversation", "create", "secret1", "--owner", "alice")
	return s, a
}

// expectDenied attempts a login and returns the close code and all output received.
func expectDenied(t *testing.T, s *statuswire, connect string) (code int, output string) {
	t.Helper()
	b := openRawClient(t, s)
	b.send(t, "CONNECT "+connect+"\r\nPING\r\n")
	return b.readUntilClose(t)
}

// readUntilClose returns the close code, and all output followed by the close reason.
func (b *rawClient) readUntilClose(t *testing.T) (code int, output string) {
	t.Helper()
	if err := b.conn.SetReadDeadline(time.Now().Add(testkit.WaitLimit)); err != nil {
		t.Fatal(err)
	}
	for {
		line, err := b.lines.ReadString('\n')
		output += line
		var closed wsutil.ClosedError
		switch {
		case errors.As(err, &closed):
			return int(closed.Code), output + closed.Reason
		case errors.Is(err, ws.ErrProtocolStatusCodeUnknown): // 1013, which gobwas/ws does not know
			return 1013, output
		}
		if err != nil {
			t.Fatalf("no close frame after %q: %v", output, err)
		}
	}
}

func TestExternalCalloutDecidesLogins(t *testing.T) {
	t.Parallel()
	for _, links := range []string{"close", "keep"} {
		t.Run("links: "+links, func(t *testing.T) {
			t.Parallel()
			s, a := startExternal(t, "links: "+links+"\n")
			b := openRawClient(t, s)
			b.logIn(t, "session-of-alice", map[string]any{"user": "c1"})
			for _, c := range []struct{ subject, want string }{
				{"status.c1.engine", ""},
				{"status.secret1.engine", `conversation "secret1" is not found or not yours`},
				{"status.c3.engine", `conversation "c3" is not found or not yours`},
				{"status.*.engine", "Permissions Violation"},
				{"status.c2.engine", ""}, // the grant is widened on demand
				{"status.c1.tool", "2 categories of 2"},
			} {
				if got := b.sendOp(t, "SUB "+c.subject+" "+c.subject); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
					t.Errorf("SUB %s: %q, want %q", c.subject, got, c.want)
				}
			}
			publishTexts(t, s, "status.c1.engine", "hello")
			for line := b.line(t); !strings.Contains(line, "status.c1.engine"); line = b.line(t) {
				if strings.HasPrefix(line, "-ERR") {
					t.Fatal(line)
				}
			}
			a.mu.Lock()
			if first := a.requests[0]; first != "c1" || !slices.Contains(a.requests, "c1,c2") && !slices.Contains(a.requests, "c2,c1") {
				t.Errorf("the authorizer got requests for %q", a.requests)
			}
			a.mu.Unlock()
			if x := explain(t, s, "--user", "alice", "--subject", "status.c2.tool"); x.Allowed || !strings.Contains(x.Answer, "2 categories of 2") {
				t.Errorf("explained as %+v", x)
			}
			out, err := exec.Command(s.Bin, "session", "kick", "--user", "alice", "--data", s.DataDir).CombinedOutput()
			if err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			if code, output := b.readUntilClose(t); code != 1001 {
				t.Errorf("after the kick: close code %d, output %q", code, output)
			}
		})
	}
}

func TestExternalCalloutDenialsAreEnforced(t *testing.T) {
	t.Parallel()
	s, a := startExternal(t, "limits { failed_logins: 2 }\n")
	for _, c := range []struct {
		name, connect string
		change        func(*jwt.UserClaims)
		code          int
		want          string
	}{
		{"conversation omitted from the grant", `{"auth_token":"session-of-alice","user":"secret1"}`, nil, 1008, `conversation "secret1" is not found or not yours`},
		{"grant that also allows the NATS port", `{"auth_token":"session-of-alice"}`, func(c *jwt.UserClaims) { c.AllowedConnectionTypes.Add("STANDARD") }, 1013, ""},
		{"a grant in another account", `{"auth_token":"session-of-alice"}`, func(c *jwt.UserClaims) { c.Audience = "OPS" }, 1013, ""},
		{"a grant of another connection", `{"auth_token":"session-of-alice"}`, func(c *jwt.UserClaims) { c.Subject = publicKey(t, a.user) }, 1013, ""},
		{"unknown session", `{"auth_token":"letmein"}`, nil, 1008, "Authorization Violation: the authorization service refused this login"},
		{"second unknown session", `{"auth_token":"letmein2"}`, nil, 1008, "refused this login"},
		{"address is then rate-limited", `{"auth_token":"session-of-alice"}`, nil, 1013, ""},
	} {
		a.set(func() {
			a.change = func(*jwt.UserClaims) {}
			if c.change != nil {
				a.change = c.change
			}
		})
		code, output := expectDenied(t, s, c.connect)
		if code != c.code || !strings.Contains(output, c.want) || strings.Contains(output, "db.internal") {
			t.Errorf("%s: %d %q, want %d %q", c.name, code, output, c.code, c.want)
		}
	}
}

func TestExternalCalloutGrantRenewsAndExpires(t *testing.T) {
	t.Parallel()
	s, a := startExternal(t, "")
	// A grant with 10 s or less remaining is not renewed, and a JWT's expiry is rounded down to
	// the second.
	const lifetime = 16 * time.Second
	a.set(func() { a.lifetime = lifetime })
	b := openRawClient(t, s)
	b.logIn(t, "session-of-alice", map[string]any{"user": "c1"})
	before := a.count()
	for deadline := time.Now().Add(lifetime); a.count() == before; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the grant was not renewed before it expired")
		}
	}
	if got := b.sendOp(t, "SUB status.c1.engine 1"); got != "" {
		t.Errorf("renewed, but %s", got)
	}
	a.set(func() { a.lifetime = 5 * time.Second })
	short := openRawClient(t, s)
	short.logIn(t, "session-of-alice-2", nil)
	if code, output := short.readUntilClose(t); code != 1000 || !strings.Contains(output, "expired") {
		t.Errorf("at expiry: %d %q", code, output)
	}
	// An unresponsive authorizer causes a retryable error, not a denial.
	a.set(func() { a.silent = true })
	if code, output := expectDenied(t, s, `{"auth_token":"session-of-alice-3"}`); code != 1013 || strings.Contains(output, "-ERR") {
		t.Errorf("a silent service: %d %q", code, output)
	}
}

func TestCheckReportsExternalCalloutMisconfiguration(t *testing.T) {
	t.Parallel()
	a := newAuthorizer(t, "")
	check := func() string {
		out, _ := exec.Command(binary(t), "check", "--config", a.conf, "--nats", a.natsConf).CombinedOutput()
		return string(out)
	}
	if got := check(); strings.Contains(got, "nats.conf:") {
		t.Fatalf("valid configuration: %s", got)
	}
	good, err := os.ReadFile(a.natsConf)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, from, to, want string }{
		{"cannot subscribe to responses", `, "$SYS._INBOX.>"`, "", `must be allowed to subscribe to "$SYS._INBOX.>"`},
		{"encrypted responses", "account: AUTH\n", "account: AUTH, xkey: $SEAL_KEY\n", "must not be encrypted"},
		{"no callout user", "{ nkey: " + publicKey(t, a.user) + ", permissions: {\n          subscribe: { allow: [\"$SYS.REQ.USER.AUTH\"] }\n          allow_responses: { max: 1, expires: \"1m\" } } }", "", "needs a user for the auth callout service"},
	} {
		if err := os.WriteFile(a.natsConf, []byte(strings.Replace(string(good), c.from, c.to, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := check(); !strings.Contains(got, c.want) {
			t.Errorf("%s: check says %q, want %q", c.name, got, c.want)
		}
	}
}

func TestExternalCalloutDisablesNamedKeys(t *testing.T) {
	t.Parallel()
	s, _ := startExternal(t, "")
	out, err := exec.Command(s.Bin, "key", "create", "--role", "service", "shop", "--data", s.DataDir).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "callout { external: true }") {
		t.Errorf("%v: %s", err, out)
	}
	out, err = exec.Command(s.Bin, "why", "--user", "alice", "--subject", "status.c1.engine", "--data", s.DataDir).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "only the authorization service knows") {
		t.Errorf("%v: %s", err, out)
	}
}
