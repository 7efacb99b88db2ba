package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestInfoHidesEmbeddedServerDetails(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	conn, br, _, err := ws.Dialer{}.Dial(t.Context(), r.url)
	testkit.Must(t, err)
	defer conn.Close()
	b := &testClient{t: t, conn: conn, in: br}
	if br == nil {
		b.in = newReader(conn)
	}
	info := b.expect("INFO ")
	for _, leak := range []string{r.engine.ServerID(), "xkey", "connect_urls", "client_id", "client_ip", "nonce", "jetstream"} {
		if strings.Contains(info, leak) {
			t.Errorf("INFO has %q: %s", leak, info)
		}
	}
}

func TestConnectPassesClientAddressToCallout(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.login("alice")
	r.callout.set(func(c *fakeCallout) {
		if len(c.hosts) != 1 || c.hosts[0] != "127.0.0.1" {
			t.Errorf("hosts %q", c.hosts)
		}
	})
	// No callout connection remains after the decision.
	if st := r.gateway.Stats(); st.Verdicts != 1 || r.calloutConns.Stats().Kept != 0 {
		t.Fatalf("%+v", st)
	}
}

func TestSocketsWithSameTokenShareOneCallout(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	a, b, c := r.login("alice"), r.login("alice"), r.login("alice")
	if got := r.callout.count(); got != 1 {
		t.Fatalf("%d callouts", got)
	}
	a.sub("status.c1.engine", "1") // the join costs one more callout
	b.sub("status.c1.engine", "1")
	c.sub("status.c1.*", "1")
	if got := r.callout.count(); got != 2 {
		t.Fatalf("%d callouts after the joins", got)
	}
	// A page reload reuses the cached grant.
	_ = a.conn.Close()
	_ = b.conn.Close()
	_ = c.conn.Close()
	testkit.Eventually(t, "the sockets are gone", func() bool { return r.gateway.Stats().Sockets == 0 })
	r.login("alice").sub("status.c1.engine", "1")
	if got := r.callout.count(); got != 2 {
		t.Fatalf("%d callouts after the reload", got)
	}
	r.login("bob")
	if got := r.callout.count(); got != 3 {
		t.Fatalf("%d callouts after another user", got)
	}
}

func TestConcurrentLoginsWithSameTokenShareOneCallout(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	hold := make(chan struct{})
	r.callout.set(func(c *fakeCallout) { c.hold = hold })
	var all []*testClient
	for range 10 {
		b := r.dial()
		b.send(`CONNECT {"auth_token":"alice"}`, "PING")
		all = append(all, b)
	}
	testkit.Eventually(t, "a callout", func() bool { return r.callout.count() == 1 })
	close(hold)
	for _, b := range all {
		b.expect("PONG")
	}
	if got := r.callout.count(); got != 1 {
		t.Fatalf("%d callouts", got)
	}
}

func TestDenials(t *testing.T) {
	t.Parallel()
	permanent := &session.Denial{Reason: "token expired: get a fresh one", Final: true}
	transient := &session.Denial{Reason: "directory down"}
	long := strings.Repeat("x", 21000)
	tests := []struct {
		name  string
		deny  *session.Denial
		lines []string
		code  ws.StatusCode
		err   string // the expected -ERR; empty if the client should retry
	}{
		{"permanent denial sends the reason", permanent, []string{`CONNECT {"auth_token":"alice"}`}, 1008, "-ERR 'Authorization Violation: token expired: get a fresh one'"},
		{"transient denial only closes", transient, []string{`CONNECT {"auth_token":"alice"}`}, 1013, ""},
		{"no token", nil, []string{`CONNECT {}`}, 1008, "-ERR 'Authorization Violation: no token"},
		{"no JSON", nil, []string{`CONNECT {`}, 1008, "-ERR 'Authorization Violation: CONNECT is not valid JSON'"},
		{"something before CONNECT", nil, []string{`PING`}, 1008, "-ERR 'Authorization Violation: CONNECT must come first'"},
		{"a second CONNECT", nil, []string{`CONNECT {"auth_token":"alice"}`, `CONNECT {"auth_token":"bob"}`}, 1008, "-ERR 'Authorization Violation: a connection is authenticated once"},
		{"a bad conversation in user", nil, []string{`CONNECT {"auth_token":"alice","user":"a.b"}`}, 1008, "-ERR 'Authorization Violation: bad conversation id"},
		{"an inaccessible conversation in user", nil, []string{`CONNECT {"auth_token":"alice","user":"c9"}`}, 1008, "-ERR 'Authorization Violation: conversation \"c9\" is not found or not yours'"},
		{"a control line that is too long", nil, []string{`CONNECT {"auth_token":"` + long + `"}`}, 1008, "-ERR 'Authorization Violation: token too long: CONNECT may have at most 20480 bytes with it'"},
		{"garbage", nil, []string{"GET / HTTP/1.1"}, 1008, "-ERR 'Unknown Protocol Operation"},
	}
	r := newFixture(t, gateway.Options{})
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r.callout.set(func(c *fakeCallout) { c.deny = func(string) *session.Denial { return tt.deny } })
			b := r.dial()
			b.t = t
			b.send(tt.lines...)
			errs := b.expectClosed(tt.code)
			if tt.err == "" && len(errs) > 0 || tt.err != "" && (len(errs) != 1 || !strings.HasPrefix(errs[0], tt.err)) {
				t.Fatalf("got %q, want %q", errs, tt.err)
			}
		})
	}
	testkit.Eventually(t, "all sockets are closed", func() bool { st := r.gateway.Stats(); return st.Sockets == 0 })
}

func TestOversizedControlLineAfterLoginClosesConnection(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	b := r.login("alice")
	b.send("SUB status." + strings.Repeat("x", 21000) + " 1")
	errs := b.expectClosed(1009)
	if len(errs) != 1 || errs[0] != "-ERR 'maximum control line exceeded: at most 20480 bytes'" {
		t.Fatalf("got %q", errs)
	}
}

func TestLargeTokenIsAcceptedAndNotLogged(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.login("alice/" + strings.Repeat("x", 3500))
	if strings.Contains(r.log.String(), "xxxx") {
		t.Fatal("the token is in the log")
	}
}

func TestLoginWithCookieToken(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{TokenCookie: "session"})
	conn, br, _, err := ws.Dialer{Header: ws.HandshakeHeaderString("Cookie: a=b; session=alice\r\n")}.Dial(t.Context(), r.url)
	testkit.Must(t, err)
	defer conn.Close()
	b := &testClient{t: t, conn: conn, in: br}
	if br == nil {
		b.in = newReader(conn)
	}
	b.expect("INFO")
	b.send("CONNECT {}", "PING")
	b.expect("PONG")
}

func TestOperationsAfterConnectWaitForAuthorization(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	hold := make(chan struct{})
	r.callout.set(func(c *fakeCallout) { c.hold = hold })
	b := r.dial()
	b.send(`CONNECT {"auth_token":"alice","user":"c1"}`, "SUB status.c1.engine 1", "PING")
	testkit.Eventually(t, "the callout", func() bool { return r.callout.count() == 1 })
	close(hold)
	b.expect("PONG")
	r.store("c1", "engine", "hello")
	if got := b.expectMsg("status.c1.engine 1 "); !strings.HasSuffix(got, `{"text":"hello"}`) {
		t.Fatalf("got %q", got)
	}
	if got := r.callout.count(); got != 1 {
		t.Fatalf("%d callouts: the conversation in CONNECT user needs no second", got)
	}
}

func TestSocketWithoutConnectTimesOut(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{ConnectTimeout: 50 * time.Millisecond})
	r.dial().expectClosed(1013)
}

func TestVerboseModeSendsOK(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.handleJoin()
	b := r.dial()
	b.send(`CONNECT {"auth_token":"alice","verbose":true}`)
	b.expect("+OK")
	b.send("SUB status.c1.engine 1")
	b.expect("+OK")
	b.send("UNSUB 1")
	b.expect("+OK")
	b.send("PUB edge.c1.join 0", "")
	b.expect("+OK")
	b.send("SUB status.c9.engine 2")
	b.expect("-ERR")
	b.send("PING")
	b.expect("PONG")
}

func TestPedanticModeValidatesSubject(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	b := r.dial()
	b.send(`CONNECT {"auth_token":"alice","pedantic":true}`, "PUB edge.*.join 0", "", "PING")
	b.expect("-ERR 'Invalid Publish Subject'")
	b.expect("-ERR 'Permissions Violation for Publish")
	b.expect("PONG")
}
