package gateway_test

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// testGrants returns the permission sets used by testOperations.
func testGrants() map[string]jwt.Permissions {
	return map[string]jwt.Permissions{
		"browser": { // as issued by the built-in callout
			Sub: jwt.Permission{Allow: []string{"_INBOX.>", "status.c1.*", "presence.c1", "status.c2.*", "presence.c2"}},
			Pub: jwt.Permission{Allow: []string{
				"edge.c1.join", "edge.c1.presence", "edge.c1.history", "edge.c2.join", "edge.c2.presence", "edge.c2.history",
				"gateway.token", "gateway.subscriptions",
			}},
		},
		"non-member": {
			Sub: jwt.Permission{Allow: []string{"_INBOX.>"}},
			Pub: jwt.Permission{Allow: []string{"gateway.token"}},
		},
		"literal": {
			Sub: jwt.Permission{Allow: []string{"_INBOX.me.>", "status.c1.engine", "status.c1.tool"}},
			Pub: jwt.Permission{Allow: []string{"edge.c1.*"}, Deny: []string{"edge.c1.history"}},
		},
		"deny": {
			Sub: jwt.Permission{Allow: []string{"status.c1.*", "status.c2.>"}, Deny: []string{"status.c1.error", "status.c2.error", "status.c2.tool q"}},
			Pub: jwt.Permission{Allow: []string{"edge.>"}, Deny: []string{"edge.c2.>"}},
		},
		"queues": {
			Sub: jwt.Permission{Allow: []string{"status.c1.engine q1", "status.c1.tool", "status.c1.tool q1", "status.c1.info workers.*"}},
			Pub: jwt.Permission{Allow: []string{"edge.c1.join"}},
		},
	}
}

// testOperations lists the operations to try with each grant. SUB omits its sid and PUB its
// size.
func testOperations() map[string][]string {
	return map[string][]string{
		"browser": {
			"SUB status.c1.engine", "SUB status.c1.*", "SUB status.c2.tool", "SUB presence.c1", "SUB presence.c2",
			"SUB status.c1.engine q", "SUB status.c1.* q", "SUB status.c1.engine _sys_",
			"SUB _INBOX.>", "SUB _INBOX.someone.*", "SUB _INBOX.me.1", "SUB _INBOX", "SUB _INBOX_edge.>",
			"SUB status.c3.engine", "SUB status.c3.*", "SUB presence.c3", "SUB presence.*",
			"SUB status.*.engine", "SUB status.*.*", "SUB status.>", "SUB *.c1.engine", "SUB >", "SUB *", "SUB *.*.*",
			"SUB status.c1", "SUB status.c1.engine.x", "SUB status.C1.engine",
			"SUB $SYS.>", "SUB $JS.>", "SUB $JS.API.>", "SUB $KV.directory.>", "SUB $SRV.>",
			"SUB submit.c1.engine", "SUB submit.*.*", "SUB ingest.c1.engine", "SUB admin.>", "SUB edge.c1.join", "SUB audit.>",
			"SUB status..engine", "SUB .status.c1.engine", "SUB status.c1.engine.", "SUB .", "SUB st>tus.c1.engine",
			"PUB edge.c1.join", "PUB edge.c2.join", "PUB gateway.token",
			"PUB edge.c3.join", "PUB edge.c1.history", "PUB edge.c1.flow", "PUB edge.c3.history", "PUB edge.c1.join.alice", "PUB edge.*.join", "PUB edge.>",
			"PUB status.c1.engine", "PUB submit.c1.engine", "PUB ingest.c1.engine", "PUB presence.c1",
			"PUB admin.conversation.delete", "PUB $JS.API.STREAM.PURGE.STATUS", "PUB $SYS.REQ.USER.INFO", "PUB $SYS.REQ.SERVER.PING",
			"PUB _INBOX.someone.1", "PUB edge..join", "PUB .", "PUB gateway", "PUB gateway.other", "PUB $KV.directory.c1",
		},
		"non-member": {
			"SUB status.c1.engine", "SUB status.c1.*", "SUB presence.c1", "SUB _INBOX.x", "SUB status.c1.engine q",
			"PUB edge.c1.join", "PUB status.c1.engine", "PUB gateway.token",
		},
		"literal": {
			"SUB status.c1.engine", "SUB status.c1.tool", "SUB status.c1.info", "SUB status.c1.*", "SUB status.*.engine",
			"SUB status.c1.engine q", "SUB _INBOX.me.1", "SUB _INBOX.me.>", "SUB _INBOX.you.1", "SUB _INBOX.*.1",
			"PUB edge.c1.join", "PUB edge.c1.history", "PUB edge.c1", "PUB edge.c1.join.x",
		},
		"deny": {
			"SUB status.c1.engine", "SUB status.c1.error", "SUB status.c1.*", "SUB status.c2.error", "SUB status.c2.engine",
			"SUB status.c2.tool", "SUB status.c2.tool q", "SUB status.c2.tool other", "SUB status.c2.*",
			"PUB edge.c1.join", "PUB edge.c2.join",
		},
		"queues": {
			"SUB status.c1.engine", "SUB status.c1.engine q1", "SUB status.c1.engine q2",
			"SUB status.c1.tool", "SUB status.c1.tool q1", "SUB status.c1.tool q2",
			"SUB status.c1.info", "SUB status.c1.info workers.a", "SUB status.c1.info workers", "SUB status.c1.info workers.a.b",
		},
	}
}

// Each operation is tried with the same permissions on the gateway and on a standalone
// nats-server over TCP.
func TestPermissionsMatchNATSServer(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	plain := newReferenceServer(t)
	tried := 0
	for name, ops := range testOperations() {
		perms := testGrants()[name]
		r.callout.set(func(c *fakeCallout) {
			c.grant = func(_ string, claims *jwt.UserClaims) {
				claims.Permissions = perms
				claims.Subs = -1
			}
		})
		b := r.login("alice/" + name)
		p := plain.login(t, name)
		for i, op := range ops {
			tried++
			t.Run(name+" "+op, func(t *testing.T) {
				b.t = t
				line := fmt.Sprintf("%s %d", op, i)
				if strings.HasPrefix(op, "PUB") {
					line = op + " 0\r\n"
				}
				b.send(line, "PING")
				got := readOutcome(func() string { return b.readLine() })
				want := readOutcome(p.try(t, line))
				if got != want {
					t.Fatalf("the gateway says %q, nats-server %q", got, want)
				}
			})
		}
	}
	if tried < 60 {
		t.Fatalf("only %d cases", tried)
	}
	t.Logf("%d cases", tried)
}

// readOutcome reads up to the PONG and returns "yes" or the error text, without the reason that
// the gateway may append after a colon.
func readOutcome(next func() string) string {
	outcome := "yes"
	for {
		line := next()
		switch {
		case line == "PONG":
			return outcome
		case line == "":
			return "closed"
		case strings.HasPrefix(line, "-ERR"):
			outcome, _, _ = strings.Cut(strings.TrimSuffix(line, "'"), `": `)
			outcome = strings.TrimSuffix(outcome, `"`)
		}
	}
}

type referenceServer struct{ srv *server.Server }

func newReferenceServer(t *testing.T) *referenceServer {
	t.Helper()
	var users []*server.User
	for name, p := range testGrants() {
		users = append(users, &server.User{Username: name, Password: "x", Permissions: &server.Permissions{
			Subscribe: &server.SubjectPermission{Allow: p.Sub.Allow, Deny: p.Sub.Deny},
			Publish:   &server.SubjectPermission{Allow: p.Pub.Allow, Deny: p.Pub.Deny},
		}})
	}
	srv, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, NoLog: true, Users: users})
	testkit.Must(t, err)
	srv.Start()
	t.Cleanup(func() { srv.Shutdown(); srv.WaitForShutdown() })
	if !srv.ReadyForConnections(testkit.WaitLimit) {
		t.Fatal("the reference server did not start")
	}
	return &referenceServer{srv}
}

type referenceClient struct {
	conn net.Conn
	in   *bufio.Reader
}

func (s *referenceServer) login(t *testing.T, user string) *referenceClient {
	t.Helper()
	conn, err := net.Dial("tcp", s.srv.Addr().String())
	testkit.Must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	c := &referenceClient{conn, bufio.NewReader(conn)}
	next := c.try(t, fmt.Sprintf(`CONNECT {"user":%q,"pass":"x","headers":true,"no_responders":true,"protocol":1}`, user))
	if got := readOutcome(next); got != "yes" {
		t.Fatalf("the reference server returned %q", got)
	}
	return c
}

func (c *referenceClient) try(t *testing.T, line string) func() string {
	t.Helper()
	testkit.Must(t, c.conn.SetDeadline(time.Now().Add(testkit.WaitLimit)))
	_, err := c.conn.Write([]byte(line + "\r\nPING\r\n"))
	testkit.Must(t, err)
	return func() string {
		got, _ := c.in.ReadString('\n')
		return strings.TrimSpace(got)
	}
}

func TestDenyListAppliesOnDelivery(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.callout.set(func(c *fakeCallout) {
		c.grant = func(_ string, claims *jwt.UserClaims) {
			claims.Sub = jwt.Permission{Allow: []string{"status.c1.*"}, Deny: []string{"status.c1.error"}}
		}
	})
	b := r.login("alice")
	b.sub("status.c1.*", "1")
	r.store("c1", "error", "secret")
	r.store("c1", "engine", "open")
	b.expectMsg("status.c1.engine 1")
	testkit.Eventually(t, "one is delivered", func() bool { return r.fanout.Stats().Delivered == 1 })
}

func TestUnrestrictedGrantCannotReachInternalSubjects(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.callout.set(func(c *fakeCallout) {
		c.grant = func(_ string, claims *jwt.UserClaims) { claims.Permissions = jwt.Permissions{} }
	})
	b := r.login("alice")
	for _, subject := range []string{">", "$SYS.>", "$JS.>", "submit.*.*", "ingest.*.*", "admin.>", "_INBOX_edge.>", "edge.>", "edge.c1.join", "audit.>", "$KV.>", "foo"} {
		b.send("SUB "+subject+" 1", "PING")
		b.expect(fmt.Sprintf("-ERR 'Permissions Violation for Subscription to %q: only status, presence and inbox subjects are served here", subject))
		b.expect("PONG")
	}
	for _, subject := range []string{"submit.c1.engine", "ingest.c1.engine", "status.c1.engine", "$JS.API.STREAM.PURGE.STATUS", "admin.conversation.delete", "$SYS.REQ.USER.INFO", "foo"} {
		b.send("PUB "+subject+" 0", "", "PING")
		b.expect(fmt.Sprintf("-ERR 'Permissions Violation for Publish to %q: ", subject))
		b.expect("PONG")
	}
}
