//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func nativeBlock(address string) string {
	return fmt.Sprintf("websocket { listen: %q, no_tls: true }\n", address)
}

// startNative starts a server with nats-server's own WebSocket listener, and returns its address.
func startNative(t *testing.T, config string) (*statuswire, string) {
	t.Helper()
	address := freeAddress(t)
	return startStatuswire(t, "--config", writeConfig(t, "native_websocket: true\n"+config), "--nats", writeConfig(t, nativeBlock(address))), address
}

func connectNative(t *testing.T, address, user, token string) *nats.Conn {
	t.Helper()
	nc, err := nats.Connect("ws://"+address, nats.Token(token), nats.CustomInboxPrefix("_INBOX_user."+user),
		nats.NoReconnect(), nats.Timeout(testkit.WaitLimit), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	return nc
}

// testNativeClientsLoseAccess changes access on s, with a client on each of the listeners.
func testNativeClientsLoseAccess(t *testing.T, s *statuswire, listeners ...string) {
	s.run(t, "conversation", "create", "shared", "--owner", "alice", "--member", "removed", "--member", "blocked", "--member", "revoked")
	s.run(t, "conversation", "create", "gone", "--owner", "deleted")
	clients := map[string][]*nats.Conn{}
	for _, user := range []string{"alice", "removed", "blocked", "revoked", "deleted"} {
		token := s.run(t, "token", "--user", user)
		for _, address := range listeners {
			clients[user] = append(clients[user], connectNative(t, address, user, token))
		}
	}
	for _, c := range []struct{ user, command string }{
		{"removed", "conversation remove shared --member removed"},
		{"blocked", "user block blocked"},
		{"revoked", "token revoke --user revoked"},
		{"deleted", "conversation delete gone"},
	} {
		for _, nc := range clients[c.user] {
			testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
		}
		s.run(t, strings.Fields(c.command)...)
		start := time.Now()
		for _, nc := range clients[c.user] {
			testkit.Eventually(t, "the connection closes after "+c.command, nc.IsClosed)
		}
		t.Logf("closed %v after %s", time.Since(start), c.command)
	}
	for _, nc := range clients["alice"] {
		testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	}
}

func TestNativeWebSocketClientsLoseAccess(t *testing.T) {
	t.Parallel()
	s, address := startNative(t, "")
	testNativeClientsLoseAccess(t, s, address)
}

func TestNativeWebSocketClientsLoseAccessOnEveryNode(t *testing.T) {
	t.Parallel()
	c := &cluster{keysDir: t.TempDir(), flags: []string{"--config", writeConfig(t, "native_websocket: true\n")}}
	_, err := keys.Load(c.keysDir)
	testkit.Must(t, err)
	var listeners []string
	for range 3 {
		c.routes, listeners = append(c.routes, freeAddress(t)), append(listeners, freeAddress(t))
	}
	for i, route := range c.routes {
		c.joinWith(t, fmt.Sprint("n", i+1), route, nativeBlock(listeners[i]))
	}
	c.awaitReady(t)
	testNativeClientsLoseAccess(t, c.Nodes[0].statuswire, listeners...)
}

func TestNativeWebSocketClientsWorkWithRunsAsTheirTokensUser(t *testing.T) {
	t.Parallel()
	s, address := startNative(t, "")
	s.run(t, "conversation", "create", "c1", "--owner", "alice", "--member", "bob")
	s.wantRunReply(t, "", "PUT runs/r", `{"cancelable":true}`, `"running"`)
	s.wantRunReply(t, "", "PUT runs/r/questions/q", `{"text":"Deploy?","approvers":["alice"]}`, `"q"`)
	alice, bob, eve := s.run(t, "token", "--user", "alice"), s.run(t, "token", "--user", "bob"), s.run(t, "token", "--user", "eve")
	const get, answer, cancel = `{"op":"get","run":"r"}`, `{"op":"answer","run":"r","question":"q","value":"yes"}`, `{"op":"cancel","run":"r"}`
	alices, bobs := connectNative(t, address, "alice", alice), connectNative(t, address, "bob", bob)
	for _, c := range []struct {
		name              string
		nc                *nats.Conn
		token, body, want string
	}{
		{"no token", bobs, "", get, `add the header \"Authorization: Bearer`},
		{"an invalid token", bobs, alice + "x", answer, `"code":401`},
		{"the token of a user without access", bobs, eve, get, "is not found or not yours"},
		{"a read", bobs, bob, get, `"state":"waiting"`},
		{"an answer of somebody else", bobs, bob, answer, "approvers"},
		{"a worker's operation", alices, alice, `{"op":"end","run":"r","state":"completed"}`, `"error"`},
		{"an answer", alices, alice, answer, `"answer":{"user":"alice"`},
		{"a cancel", alices, alice, cancel, `"cancelled_by":"alice"`},
	} {
		request := &nats.Msg{Subject: "edge.c1.run", Data: []byte(c.body)}
		if c.token != "" {
			request.Header = nats.Header{"Authorization": {"Bearer " + c.token}}
		}
		reply, err := c.nc.RequestMsg(request, testkit.WaitLimit)
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if !strings.Contains(string(reply.Data), c.want) {
			t.Errorf("%s: got %s, want %s", c.name, reply.Data, c.want)
		}
	}
}

// The manual and ADR 0001 state which limits nats-server enforces, and how it reports them.
func TestNativeWebSocketEnforcesTheLimitsOfTheGrant(t *testing.T) {
	t.Parallel()
	s, address := startNative(t, "limits { subscriptions: 20, payload: 2KB, subscription_changes: 1 }")
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	token := s.run(t, "token", "--user", "alice")
	nc := connectNative(t, address, "alice", token)
	for i := range 21 {
		_, err := nc.SubscribeSync(fmt.Sprint("status.c1.category", i))
		testkit.Must(t, err)
		testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
		if err := nc.LastError(); (err == nats.ErrMaxSubscriptionsExceeded) != (i == 20) {
			t.Fatalf("subscription %d: %v", i+1, err)
		}
	}
	nc = connectNative(t, address, "alice", token)
	err := nc.Publish("edge.c1.join", make([]byte, 2049)) // fails here once the client has learned the limit
	testkit.Eventually(t, "a large request is rejected", func() bool { return err == nats.ErrMaxPayload || nc.IsClosed() })

	// nats.go writes its PING separately, and may report that write's failure instead of the server's error.
	raw := openRawClient(t, &statuswire{WS: "ws://" + address})
	raw.send(t, `CONNECT {"auth_token":"invalid"}`+"\r\n")
	if line := raw.line(t); line != "-ERR 'Authorization Violation'" {
		t.Errorf("an invalid token got %q, want an error without a reason", line)
	}
}
