package authcallout_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Each test in this file covers an attack, or a failure that resembles one.

const authViolation = "-ERR 'Authorization Violation'"

func TestUserTokenIsRejectedOnTCPPort(t *testing.T) {
	var decisions decisionRecorder
	r := start(t, fixtureOptions{opts: authcallout.Options{OnVerdict: decisions.add}})
	good := token(t, "alice", time.Hour)
	for _, field := range []string{"auth_token", "pass"} {
		startedAt := time.Now()
		if reply := r.connectTCP(t, map[string]string{field: good}); reply != authViolation && reply != "closed" {
			t.Errorf("%s: server says %q", field, reply)
		}
		if took := time.Since(startedAt); took > testkit.WaitLimit {
			t.Errorf("%s: denied after %v, want an immediate denial", field, took)
		}
	}
	for _, v := range decisions.all() {
		if v.Denial == nil || v.Cause != authcallout.CauseNoLink || v.User != "" {
			t.Errorf("decision %+v: want no_link without a token check", v)
		}
	}
}

func TestGrantIsRejectedOnTCPPort(t *testing.T) {
	t.Parallel()
	r := start(t, fixtureOptions{})
	l := r.connect(t, session.AccessRequest{Join: "c1"}, map[string]string{"auth_token": token(t, "alice", time.Hour)})
	if l.reply != "PONG" {
		t.Fatalf("server says %q", l.reply)
	}
	for _, field := range []string{"jwt", "auth_token", "pass"} {
		if reply := r.connectTCP(t, map[string]string{field: l.jwt}); reply != authViolation && reply != "closed" {
			t.Errorf("as %s: server says %q", field, reply)
		}
	}
}

func TestGrantIsRejectedAsLoginToken(t *testing.T) {
	t.Parallel()
	r := start(t, fixtureOptions{})
	l := r.connect(t, session.AccessRequest{Join: "c1"}, map[string]string{"auth_token": token(t, "alice", time.Hour)})
	for _, field := range []string{"jwt", "auth_token"} {
		if again := r.connect(t, session.AccessRequest{}, map[string]string{field: l.jwt}); again.reply != authViolation || again.denial == nil || !again.denial.Final {
			t.Errorf("as %s: server says %q, %v", field, again.reply, again.denial)
		}
	}
}

func TestUnregisteredConnectionIsDeniedImmediately(t *testing.T) {
	r := start(t, fixtureOptions{})
	conn, _, err := r.engine.DialLink(clientAddr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	startedAt := time.Now()
	reply, err := handshake(conn, map[string]string{"auth_token": token(t, "alice", time.Hour)})
	if err != nil || reply != authViolation || time.Since(startedAt) > testkit.WaitLimit {
		t.Errorf("server says %q, %v, after %v", reply, err, time.Since(startedAt))
	}
	testkit.Eventually(t, "the denial to be counted", func() bool { return r.service.Stats().Denied[authcallout.CauseNoLink] == 1 })
}

func TestServerEnforcesGrantPermissions(t *testing.T) {
	t.Parallel()
	r := start(t, fixtureOptions{})
	conn, preamble, err := r.engine.DialLink(clientAddr)
	if err != nil {
		t.Fatal(err)
	}
	key, err := registryKey(preamble)
	if err != nil {
		t.Fatal(err)
	}
	sl, err := r.sessions.Open(key, session.AccessRequest{Join: "c1"})
	if err != nil {
		t.Fatal(err)
	}
	defer sl.Close()
	cases := []struct{ command, want string }{
		{"SUB status.c1.* 1", "PONG"},
		{"SUB status.c1.engine 2", "PONG"},
		{"SUB presence.c1 3", "PONG"},
		{"SUB _INBOX.abc.* 4", "PONG"},
		{"SUB status.c2.* 5", "Subscription"},
		{"SUB status.*.* 6", "Subscription"},
		{"SUB status.> 7", "Subscription"},
		{"SUB > 8", "Subscription"},
		{"SUB _INBOX_gateway.> 9", "Subscription"},
		{"SUB $SYS.> 10", "Subscription"},
		{"PUB edge.c1.join 0\r\n", "PONG"},
		{"PUB gateway.token 0\r\n", "PONG"},
		{"PUB edge.c1.join.bob 0\r\n", "Publish"},
		{"PUB edge.c2.join 0\r\n", "Publish"},
		{"PUB status.c1.engine 0\r\n", "Publish"},
		{"PUB submit.c1.engine 0\r\n", "Publish"},
		{"PUB ingest.c1.engine 0\r\n", "Publish"},
		{"PUB $JS.API.DIRECT.GET.STATUS 0\r\n", "Publish"},
		{"PUB admin.conversation.list 0\r\n", "Publish"},
	}
	var commands []string
	for _, c := range cases {
		commands = append(commands, c.command)
	}
	replies, err := runCommands(conn, map[string]string{"auth_token": token(t, "alice", time.Hour)}, commands)
	if err != nil || len(replies) != len(cases)+1 || replies[0] != "PONG" {
		t.Fatalf("%v, %v", replies, err)
	}
	for i, c := range cases {
		got := replies[i+1]
		if c.want == "PONG" && got != "PONG" || c.want != "PONG" && !strings.HasPrefix(got, "-ERR 'Permissions Violation for "+c.want+" to") {
			t.Errorf("%q: server says %q, want %s", c.command, got, c.want)
		}
	}
}

// calloutFixture runs a callout service with its own keys on a plain server, so that a test can
// send it handcrafted requests.
type calloutFixture struct {
	nc       *nats.Conn
	serverID string
	server   nkeys.KeyPair
	sessions *session.Registry
	service  *authcallout.Service
}

func startCalloutFixture(t testing.TB, xkey nkeys.KeyPair) *calloutFixture {
	t.Helper()
	s, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, NoLog: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	nc, err := nats.Connect("", nats.InProcessServer(s), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	issuer, err := nkeys.CreateAccount()
	if err != nil {
		t.Fatal(err)
	}
	c := &calloutFixture{nc: nc, sessions: session.NewRegistry()}
	c.server, c.serverID = serverKey(t)
	deps := authcallout.Deps{
		ServerID: func() string { return c.serverID }, Issuer: issuer, XKey: xkey, Sessions: c.sessions,
		Verifier: verifier(t), Directory: fakeDirectory{},
	}
	if c.service, err = authcallout.New(nc, deps, authcallout.Options{}); err != nil {
		t.Fatal(err)
	}
	if err := c.service.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, c.service.Stop) })
	return c
}

// request returns the request that the local server would send for client 7.
func (c *calloutFixture) request(t testing.TB) *jwt.AuthorizationRequestClaims {
	t.Helper()
	user, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	req := jwt.NewAuthorizationRequestClaims("AISSUER")
	req.Audience = "nats-authorization-request"
	if req.UserNkey, err = user.PublicKey(); err != nil {
		t.Fatal(err)
	}
	req.Server.ID = c.serverID
	req.ClientInformation.ID = 7
	req.ConnectOptions.Token = token(t, "alice", time.Hour)
	return req
}

// noReplyWait is how long a test waits to confirm that no reply arrives.
const noReplyWait = 300 * time.Millisecond

// sendRequest sends req signed by kp. It returns the response, "empty" for an empty response,
// or "silence" on timeout.
func (c *calloutFixture) sendRequest(t *testing.T, req *jwt.AuthorizationRequestClaims, kp nkeys.KeyPair, wait time.Duration) string {
	t.Helper()
	data, err := req.Encode(kp)
	if err != nil {
		t.Fatal(err)
	}
	return c.send(t, nats.NewMsg("$SYS.REQ.USER.AUTH"), []byte(data), wait)
}

func (c *calloutFixture) send(t *testing.T, m *nats.Msg, data []byte, wait time.Duration) string {
	t.Helper()
	m.Data = data
	response, err := c.nc.RequestMsg(m, wait)
	switch {
	case err != nil:
		return "silence"
	case len(response.Data) == 0:
		return "empty"
	}
	return string(response.Data)
}

func TestServiceAcceptsOnlyLocalServerRequests(t *testing.T) {
	t.Parallel()
	c := startCalloutFixture(t, nil)
	link, err := c.sessions.Open(session.Key{ServerID: c.serverID, ClientID: 7}, session.AccessRequest{})
	if err != nil {
		t.Fatal(err)
	}
	defer link.Close()
	unknown, otherServerID := serverKey(t)

	if got := c.sendRequest(t, c.request(t), c.server, testkit.WaitLimit); got == "silence" || got == "empty" {
		t.Fatalf("valid request: %s", got)
	}
	foreign := c.request(t)
	foreign.Server.ID = otherServerID
	if got := c.sendRequest(t, foreign, unknown, noReplyWait); got != "silence" {
		t.Errorf("another server's request: %s, want no reply", got)
	}
	testkit.Eventually(t, "the request to be ignored", func() bool { return c.service.Stats().Foreign == 1 })
	if got := c.sendRequest(t, c.request(t), unknown, testkit.WaitLimit); got != "empty" {
		t.Errorf("local server id signed with another key: %s, want an empty denial", got)
	}
	audience := c.request(t)
	audience.Audience = "something-else"
	if got := c.sendRequest(t, audience, c.server, testkit.WaitLimit); got != "empty" {
		t.Errorf("another audience: %s, want an empty denial", got)
	}
	user := c.request(t)
	user.UserNkey = otherServerID
	if got := c.sendRequest(t, user, c.server, testkit.WaitLimit); got != "empty" {
		t.Errorf("invalid user key: %s, want an empty denial", got)
	}
	for _, junk := range []string{"", "x", "a.b.c", "eyJhbGciOiJub25lIn0.e30."} {
		if got := c.send(t, nats.NewMsg("$SYS.REQ.USER.AUTH"), []byte(junk), noReplyWait); got != "silence" {
			t.Errorf("%q: %s, want no reply", junk, got)
		}
	}
	encrypted := nats.NewMsg("$SYS.REQ.USER.AUTH")
	encrypted.Header.Set("Nats-Server-Xkey", "XABC")
	if got := c.send(t, encrypted, []byte("x"), noReplyWait); got != "silence" {
		t.Errorf("encrypted request without an xkey: %s, want no reply", got)
	}
	if got := c.sendRequest(t, c.request(t), c.server, testkit.WaitLimit); got == "silence" || got == "empty" {
		t.Errorf("valid request after the invalid ones: %s", got)
	}
}

func TestXKeyRejectsUnencryptedAndForeignRequests(t *testing.T) {
	t.Parallel()
	xkey, err := nkeys.CreateCurveKeys()
	if err != nil {
		t.Fatal(err)
	}
	c := startCalloutFixture(t, xkey)
	public, err := xkey.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	sealedBy := func(kp nkeys.KeyPair, claimed string, wait time.Duration) string {
		t.Helper()
		req := c.request(t)
		req.Server.XKey = claimed
		data, err := req.Encode(c.server)
		if err != nil {
			t.Fatal(err)
		}
		encrypted, err := kp.Seal([]byte(data), public)
		if err != nil {
			t.Fatal(err)
		}
		sender, err := kp.PublicKey()
		if err != nil {
			t.Fatal(err)
		}
		m := nats.NewMsg("$SYS.REQ.USER.AUTH")
		m.Header.Set("Nats-Server-Xkey", sender)
		return c.send(t, m, encrypted, wait)
	}
	own, err := nkeys.CreateCurveKeys()
	if err != nil {
		t.Fatal(err)
	}
	ownPublic, err := own.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	other, err := nkeys.CreateCurveKeys()
	if err != nil {
		t.Fatal(err)
	}
	if got := c.sendRequest(t, c.request(t), c.server, noReplyWait); got != "silence" {
		t.Errorf("unencrypted request: %s, want no reply", got)
	}
	if got := sealedBy(other, ownPublic, testkit.WaitLimit); got != "empty" {
		t.Errorf("encrypted with another key: %s, want an empty denial", got)
	}
	got := sealedBy(own, ownPublic, testkit.WaitLimit)
	if got == "silence" || got == "empty" || strings.HasPrefix(got, "eyJ") {
		t.Errorf("valid request: %q, want an encrypted response", got)
	}
	plain, err := own.Open([]byte(got), public)
	if err != nil {
		t.Fatal(err)
	}
	response, err := jwt.DecodeAuthorizationResponseClaims(string(plain))
	if err != nil || response.Error == "" || response.Jwt != "" {
		t.Errorf("response %+v, %v: want a denial for an unregistered connection", response, err)
	}
	// The service now knows the server's key and ignores other senders without decrypting.
	if got := sealedBy(other, ownPublic, noReplyWait); got != "silence" {
		t.Errorf("encrypted with another key after a valid request: %s, want no reply", got)
	}
}

func TestLoginWithEncryptedRequests(t *testing.T) {
	t.Parallel()
	r := start(t, fixtureOptions{encrypted: true})
	if !r.engine.SealsCallouts() {
		t.Fatal("requests are not encrypted")
	}
	l := r.connect(t, session.AccessRequest{Join: "c1"}, map[string]string{"auth_token": token(t, "alice", time.Hour)})
	if l.reply != "PONG" || l.denial != nil {
		t.Errorf("server says %q, %v", l.reply, l.denial)
	}
	l = r.connect(t, session.AccessRequest{Join: "c3"}, map[string]string{"auth_token": token(t, "alice", time.Hour)})
	if l.reply != authViolation || l.denial == nil || !l.denial.Final {
		t.Errorf("another user's: server says %q, %v", l.reply, l.denial)
	}
}

func TestNativeWebSocketRequiresOption(t *testing.T) {
	t.Parallel()
	for _, open := range []bool{false, true} {
		t.Run(fmt.Sprintf("open %v", open), func(t *testing.T) {
			addr := addresstest.Free(t)
			var decisions decisionRecorder
			start(t, fixtureOptions{
				native: addr,
				opts:   authcallout.Options{NativeWebSocket: open, OnVerdict: decisions.add},
			})
			for _, user := range []string{"", "c2", "c1"} {
				option := nats.Token(token(t, "bob", time.Hour))
				if user != "" {
					option = nats.UserInfo(user, token(t, "bob", time.Hour))
				}
				nc, err := nats.Connect("ws://"+addr, option, nats.MaxReconnects(0), nats.Timeout(testkit.WaitLimit))
				if err == nil {
					nc.Close()
				}
				if want := open && user != "c1"; (err == nil) != want {
					t.Errorf("user %q: %v, want accepted: %v", user, err, want)
				}
			}
			if list := decisions.all(); open && fmt.Sprint(list[0].Conversations, list[1].Conversations) != "[c2 c3] [c2]" {
				t.Errorf("granted %v and %v, want all of the user's conversations, then only the requested one", list[0].Conversations, list[1].Conversations)
			}
		})
	}
}

func TestNativeListenerIsolatesInboxes(t *testing.T) {
	t.Parallel()
	// The application chooses user ids, so they may equal the names of internal components.
	for _, user := range []status.UserID{"bob", "edge", "operator", "key", "user"} {
		t.Run(string(user), func(t *testing.T) { testOwnInbox(t, user) })
	}
}

func testOwnInbox(t *testing.T, user status.UserID) {
	addr := addresstest.Free(t)
	start(t, fixtureOptions{native: addr, opts: authcallout.Options{NativeWebSocket: true}})
	nc, err := nats.Connect("ws://"+addr, nats.Token(token(t, user, time.Hour)), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	for _, subject := range []string{
		"_INBOX.>", "_INBOX_alice.>", "_INBOX_edge.>", "_INBOX_operator.>", "_INBOX_key.>", "_INBOX_user.>", "_INBOX_user.alice.>",
		"_INBOX_user." + string(user) + ".1",
	} {
		before := nc.LastError()
		if _, err := nc.SubscribeSync(subject); err != nil {
			t.Fatal(err)
		}
		if err := nc.FlushTimeout(testkit.WaitLimit); err != nil { // a permission error arrives before the PONG
			t.Fatal(err)
		}
		got := nc.LastError()
		if want := subject != "_INBOX_user."+string(user)+".1"; (got != before) != want {
			t.Errorf("%s: %v, want refused: %v", subject, got, want)
		}
	}
}

// The gateway prefixes a client's queue group with "browsers.". On nats-server's own listener
// the client must use that prefix itself.
func TestNativeListenerDeniesServiceQueueGroups(t *testing.T) {
	t.Parallel()
	addr := addresstest.Free(t)
	start(t, fixtureOptions{native: addr, opts: authcallout.Options{NativeWebSocket: true}})
	nc, err := nats.Connect("ws://"+addr, nats.Token(token(t, "bob", time.Hour)), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	for _, subject := range []string{"status.c2.*", "status.c2.engine", "presence.c2"} {
		for queue, allowed := range map[string]bool{"": true, "browsers.tabs": true, "indexer": false, "browsers": false} {
			before := nc.LastError()
			if _, err := nc.QueueSubscribeSync(subject, queue); err != nil {
				t.Fatal(err)
			}
			if err := nc.FlushTimeout(testkit.WaitLimit); err != nil { // a permission error arrives before the PONG
				t.Fatal(err)
			}
			if got := nc.LastError() == before; got != allowed {
				t.Errorf("%s in group %q: allowed is %v, want %v", subject, queue, got, allowed)
			}
		}
	}
}
