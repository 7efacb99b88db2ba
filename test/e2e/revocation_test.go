//go:build e2e

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// subscribedClient is a raw client with assertions for revocation tests.
type subscribedClient struct{ *rawClient }

// connectAndSubscribe logs in and subscribes to the conversation "taken".
func connectAndSubscribe(t *testing.T, s *statuswire, token string) subscribedClient {
	t.Helper()
	c := subscribedClient{openRawClient(t, s)}
	c.logIn(t, token, nil)
	c.send(t, "SUB status.taken.* 1\r\n")
	c.wantConnected(t, "who comes")
	return c
}

func (c subscribedClient) wantClosed(t *testing.T, label, want string) {
	t.Helper()
	if line := c.line(t); !strings.HasPrefix(line, "-ERR 'Authorization Violation: "+want+" [") {
		t.Errorf("%s got %q, want %q", label, line, want)
	}
	if rest, err := io.ReadAll(c.lines); len(rest) > 0 || err == nil {
		t.Errorf("%s: then came %q, %v", label, rest, err)
	}
}

func (c subscribedClient) wantConnected(t *testing.T, label string) {
	t.Helper()
	c.send(t, "PING\r\n")
	if line := c.line(t); line != "PONG" {
		t.Errorf("%s: %q", label, line)
	}
}

// request sends a NATS request and returns the reply.
func (c subscribedClient) request(t *testing.T, subject, body string) string {
	t.Helper()
	c.send(t, fmt.Sprintf("SUB _INBOX.r 2\r\nPUB %s _INBOX.r %d\r\n%s\r\nUNSUB 2\r\n", subject, len(body), body))
	if line := c.line(t); !strings.HasPrefix(line, "MSG ") && !strings.HasPrefix(line, "HMSG ") {
		t.Fatalf("got %q, want an answer", line)
	}
	return c.line(t)
}

// wantLoginRejected checks that a login with the token fails with the given text.
func wantLoginRejected(t *testing.T, s *statuswire, token, want string) {
	t.Helper()
	nc, err := nats.Connect(s.WS, nats.Token(token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
	if err == nil {
		nc.Close()
	}
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the login ends with %v, want %q", err, want)
	}
}

func TestBlockedUserIsRejectedUntilUnblocked(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "taken", "--owner", "alice", "--member", "bob")
	alice, bob := s.run(t, "token", "--user", "alice"), s.run(t, "token", "--user", "bob")
	first, second, other := connectAndSubscribe(t, s, alice), connectAndSubscribe(t, s, signedToken(t, s, jwt.MapClaims{"sub": "alice"})), connectAndSubscribe(t, s, bob)

	wantContains(t, "block", s.run(t, "user", "block", "alice", "--reason", "suspected of fraud", "--message", "the invoice isn't paid"), "blocked alice")
	const message = "user blocked: contact the operator of this service (the invoice isn`t paid)"
	first.wantClosed(t, "alice", message)
	second.wantClosed(t, "alice's other connection", message)
	wantLoginRejected(t, s, alice, message)
	wantLoginRejected(t, s, signedToken(t, s, jwt.MapClaims{"sub": "alice", "jti": "fresh"}), message)
	other.wantConnected(t, "bob")
	wantHTTPError(t, s, "taken/history", alice, 401, 20201)
	wantContains(t, "why", s.run(t, "why", "--user", "alice", "--subject", "status.taken.engine"), `"alice" is blocked`, "refused: Authorization Violation: user blocked")
	if list := s.run(t, "user", "list", "--json"); !strings.Contains(list, `"user":"alice"`) || !strings.Contains(list, `"by":"operator"`) || strings.Contains(list, "bob") {
		t.Errorf("listed: %s", list)
	}

	s.Stop() // the block must survive a restart
	again := startStatuswireIn(t, s.DataDir)
	wantLoginRejected(t, again, alice, message)
	wantContains(t, "the list", again.run(t, "user", "list"), "suspected of fraud", "the invoice isn't paid")
	again.run(t, "user", "block", "bob", "--reason", "suspected of fraud")
	if code, body := again.get(t, "/v1/conversations/taken/history", bob); code != 401 || strings.Contains(body, "fraud") {
		t.Errorf("the blocked user got %d %s", code, body)
	}
	wantContains(t, "unblock", again.run(t, "user", "unblock", "alice"), "unblocked alice")
	wantContains(t, "unblock again", again.run(t, "user", "unblock", "alice"), "alice was not blocked")
	connectAndSubscribe(t, again, alice).wantConnected(t, "alice")
	for _, kind := range []string{"user_blocked", "user_unblocked"} {
		waitForAudit(t, again, kind, "alice")
	}
}

// waitForAudit waits for the audit record of an operator action.
func waitForAudit(t *testing.T, s *statuswire, kind, user string) {
	t.Helper()
	testkit.Eventually(t, "the audit has "+kind, func() bool {
		return slices.ContainsFunc(readAudit(t, s), func(r auditRecord) bool {
			return r.Kind == kind && r.User == user && r.Actor == "operator"
		})
	})
}

func TestRevocationAffectsOnlySelectedTokens(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "taken", "--owner", "alice", "--member", "bob")
	hourAgo := time.Now().Add(-time.Hour).Unix()
	stolen := signedToken(t, s, jwt.MapClaims{"sub": "alice", "jti": "stolen", "iat": hourAgo})
	old := signedToken(t, s, jwt.MapClaims{"sub": "alice", "jti": "old", "iat": hourAgo})
	withoutIAT := signedToken(t, s, jwt.MapClaims{"sub": "alice", "iat": nil})
	bobs := signedToken(t, s, jwt.MapClaims{"sub": "bob", "iat": hourAgo})
	thief, tab, noIATClient, bob := connectAndSubscribe(t, s, stolen), connectAndSubscribe(t, s, old), connectAndSubscribe(t, s, withoutIAT), connectAndSubscribe(t, s, bobs)

	const message = "token revoked: get a fresh one"
	const messageWithoutIAT = message + " with the claim iat, because all tokens of this user without iat stay revoked"
	wantContains(t, "revoke", s.run(t, "token", "revoke", "--jti", "stolen"), "revoked the token stolen")
	thief.wantClosed(t, "who has the stolen token", message)
	wantLoginRejected(t, s, stolen, message)
	for label, c := range map[string]subscribedClient{"alice": tab, "alice without iat": noIATClient, "bob": bob} {
		c.wantConnected(t, label)
	}

	s.run(t, "token", "revoke", "--user", "alice", "--before", time.Now().Add(-30*time.Minute).UTC().Format(time.RFC3339))
	tab.wantClosed(t, "alice", message)
	noIATClient.wantClosed(t, "alice without iat", messageWithoutIAT)
	bob.wantConnected(t, "bob")
	wantLoginRejected(t, s, old, message)
	wantLoginRejected(t, s, withoutIAT, messageWithoutIAT)
	// A newly issued token works, both for a new connection and for a renewal.
	fresh := connectAndSubscribe(t, s, signedToken(t, s, jwt.MapClaims{"sub": "alice", "jti": "new", "iat": time.Now().Unix()}))
	for token, want := range map[string]string{old: `"description":"token revoked`, signedToken(t, s, jwt.MapClaims{"sub": "alice", "iat": time.Now().Unix()}): `"expires"`} {
		if reply := fresh.request(t, "gateway.token", token); !strings.Contains(reply, want) {
			t.Errorf("a fresh token: %s; want %s", reply, want)
		}
	}
	fresh.wantConnected(t, "alice")

	var list []struct {
		User  string    `json:"user"`
		JTI   string    `json:"jti"`
		Until time.Time `json:"until"`
	}
	for line := range strings.Lines(s.run(t, "token", "list", "--json")) {
		list = append(list, struct {
			User  string    `json:"user"`
			JTI   string    `json:"jti"`
			Until time.Time `json:"until"`
		}{})
		if err := json.Unmarshal([]byte(line), &list[len(list)-1]); err != nil {
			t.Fatal(err)
		}
	}
	if len(list) != 2 || list[0].JTI != "stolen" || list[1].User != "alice" || time.Until(list[0].Until) < 364*24*time.Hour {
		t.Errorf("listed %+v", list)
	}
	wantContains(t, "restore", s.run(t, "token", "restore", "--jti", "stolen"), "restored")
	wantContains(t, "restore again", s.run(t, "token", "restore", "--jti", "stolen"), "no matching revocation")
	s.run(t, "token", "restore", "--user", "alice")
	connectAndSubscribe(t, s, stolen).wantConnected(t, "alice")
	waitForAudit(t, s, "token_revoked", "alice")
}

// TestBlockAppliesToInFlightLogins blocks users while they are logging in continuously.
func TestBlockAppliesToInFlightLogins(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "taken", "--owner", "alice")
	for round := range 5 {
		user := fmt.Sprintf("user%d", round)
		s.run(t, "conversation", "add", "taken", "--member", user)
		token := s.run(t, "token", "--user", user)
		blocked := make(chan struct{})
		open := make(chan *nats.Conn, 1000)
		done := make(chan struct{})
		logIn := func() (*nats.Conn, error) {
			return nats.Connect(s.WS, nats.Token(token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
		}
		go func() { // exits once the user is blocked
			defer close(done)
			for {
				nc, err := logIn()
				if errors.Is(err, io.EOF) {
					// The grant was revoked between the login decision and its use. The server
					// closes with "try again later", and the next login gets the reason.
					if nc, err = logIn(); err == nil {
						t.Error("a login was closed without a reason, and the next one passed")
					}
				}
				if err == nil {
					open <- nc
					if len(open) > 10 {
						(<-open).Close()
					}
				}
				select {
				case <-blocked:
					return
				case <-time.After(5 * time.Millisecond): // stay within the upgrade limits
				}
				if err != nil && !strings.Contains(err.Error(), "blocked") && !strings.Contains(err.Error(), "uthorization") {
					t.Errorf("before it was blocked: %v", err)
					return
				}
			}
		}()
		time.Sleep(time.Duration(round) * 7 * time.Millisecond) // vary the timing relative to the logins
		s.run(t, "user", "block", user)
		close(blocked)
		<-done
		close(open)
		for nc := range open {
			testkit.Eventually(t, "the blocked user's connection is closed", nc.IsClosed)
		}
	}
}
