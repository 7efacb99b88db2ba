//go:build e2e

package test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// signedToken is a token as an application would sign it.
func signedToken(t *testing.T, s *statuswire, claims jwt.MapClaims) string {
	t.Helper()
	secret, err := os.ReadFile(filepath.Join(s.DataDir, "keys", "token.secret"))
	if err != nil {
		t.Fatal(err)
	}
	claims["exp"] = time.Now().Add(time.Hour).Unix()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(strings.TrimSpace(string(secret))))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// comer is a browser that is told why it is closed.
type comer struct{ *browser }

// come connects and subscribes.
func come(t *testing.T, s *statuswire, token string) comer {
	t.Helper()
	c := comer{openBrowser(t, s)}
	c.logIn(t, token, nil)
	c.send(t, "SUB status.taken.* 1\r\n")
	c.isThere(t, "who comes")
	return c
}

func (c comer) isGone(t *testing.T, who, want string) {
	t.Helper()
	if line := c.line(t); !strings.HasPrefix(line, "-ERR 'Authorization Violation: "+want+" [") {
		t.Errorf("%s was told %q, want %q", who, line, want)
	}
	if rest, err := io.ReadAll(c.lines); len(rest) > 0 || err == nil {
		t.Errorf("%s: then came %q, %v", who, rest, err)
	}
}

func (c comer) isThere(t *testing.T, who string) {
	t.Helper()
	c.send(t, "PING\r\n")
	if line := c.line(t); line != "PONG" {
		t.Errorf("%s: %q", who, line)
	}
}

// request asks for an answer, as clients do.
func (c comer) request(t *testing.T, subject, body string) string {
	t.Helper()
	c.send(t, fmt.Sprintf("SUB _INBOX.r 2\r\nPUB %s _INBOX.r %d\r\n%s\r\nUNSUB 2\r\n", subject, len(body), body))
	if line := c.line(t); !strings.HasPrefix(line, "MSG ") && !strings.HasPrefix(line, "HMSG ") {
		t.Fatalf("got %q, want an answer", line)
	}
	return c.line(t)
}

// isRefused is the answer to a login.
func isRefused(t *testing.T, s *statuswire, token, want string) {
	t.Helper()
	nc, err := nats.Connect(s.WS, nats.Token(token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
	if err == nil {
		nc.Close()
	}
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the login ends with %v, want %q", err, want)
	}
}

func TestABlockedUserIsOutUntilUnblocked(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "taken", "--owner", "alice", "--member", "bob")
	alice, bob := s.run(t, "token", "--user", "alice"), s.run(t, "token", "--user", "bob")
	first, second, other := come(t, s, alice), come(t, s, signedToken(t, s, jwt.MapClaims{"sub": "alice"})), come(t, s, bob)

	wantIn(t, "block", s.run(t, "user", "block", "alice", "--reason", "the invoice isn't paid"), "blocked alice")
	const said = "user blocked: contact the operator of this service (the invoice isn`t paid)"
	first.isGone(t, "alice", said)
	second.isGone(t, "alice's other connection", said)
	isRefused(t, s, alice, said)
	isRefused(t, s, signedToken(t, s, jwt.MapClaims{"sub": "alice", "jti": "fresh"}), said)
	other.isThere(t, "bob")
	refusedHTTP(t, s, "taken/history", alice, 401, 20201)
	wantIn(t, "why", s.run(t, "why", "--user", "alice", "--subject", "status.taken.engine"), `"alice" is blocked`, "refused: Authorization Violation: user blocked")
	if list := s.run(t, "user", "list", "--json"); !strings.Contains(list, `"user":"alice"`) || !strings.Contains(list, `"by":"operator"`) || strings.Contains(list, "bob") {
		t.Errorf("listed: %s", list)
	}

	s.Stop() // and after a restart
	again := startStatuswireIn(t, s.DataDir)
	isRefused(t, again, alice, said)
	wantIn(t, "unblock", again.run(t, "user", "unblock", "alice"), "unblocked alice")
	wantIn(t, "unblock again", again.run(t, "user", "unblock", "alice"), "alice was not blocked")
	come(t, again, alice).isThere(t, "alice")
	for _, kind := range []string{"user_blocked", "user_unblocked"} {
		soonAudited(t, again, kind, "alice")
	}
}

// soonAudited waits for a record of what was done.
func soonAudited(t *testing.T, s *statuswire, kind, user string) {
	t.Helper()
	testkit.Eventually(t, "the audit has "+kind, func() bool {
		return slices.ContainsFunc(auditOf(t, s), func(r auditRecord) bool {
			return r.Kind == kind && r.User == user && r.Actor == "operator"
		})
	})
}

func TestRevokedTokensAreOutAndOthersStay(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "taken", "--owner", "alice", "--member", "bob")
	hourAgo := time.Now().Add(-time.Hour).Unix()
	stolen := signedToken(t, s, jwt.MapClaims{"sub": "alice", "jti": "stolen", "iat": hourAgo})
	old := signedToken(t, s, jwt.MapClaims{"sub": "alice", "jti": "old", "iat": hourAgo})
	timeless := signedToken(t, s, jwt.MapClaims{"sub": "alice"})
	bobs := signedToken(t, s, jwt.MapClaims{"sub": "bob", "iat": hourAgo})
	thief, tab, clock, bob := come(t, s, stolen), come(t, s, old), come(t, s, timeless), come(t, s, bobs)

	const said = "token revoked: get a fresh one"
	wantIn(t, "revoke", s.run(t, "token", "revoke", "--jti", "stolen"), "revoked the token stolen")
	thief.isGone(t, "who has the stolen token", said)
	isRefused(t, s, stolen, said)
	for who, c := range map[string]comer{"alice": tab, "alice without a time": clock, "bob": bob} {
		c.isThere(t, who)
	}

	s.run(t, "token", "revoke", "--user", "alice", "--before", time.Now().Add(-30*time.Minute).UTC().Format(time.RFC3339))
	tab.isGone(t, "alice", said)
	clock.isGone(t, "alice without a time", said)
	bob.isThere(t, "bob")
	isRefused(t, s, old, said)
	isRefused(t, s, timeless, said)
	// A fresh token of hers passes, in a new connection and in one that is there.
	fresh := come(t, s, signedToken(t, s, jwt.MapClaims{"sub": "alice", "jti": "new", "iat": time.Now().Unix()}))
	for token, want := range map[string]string{old: `"description":"token revoked`, signedToken(t, s, jwt.MapClaims{"sub": "alice", "iat": time.Now().Unix()}): `"expires"`} {
		if answer := fresh.request(t, "gateway.token", token); !strings.Contains(answer, want) {
			t.Errorf("a fresh token: %s; want %s", answer, want)
		}
	}
	fresh.isThere(t, "alice")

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
	wantIn(t, "restore", s.run(t, "token", "restore", "--jti", "stolen"), "restored")
	wantIn(t, "restore again", s.run(t, "token", "restore", "--jti", "stolen"), "no matching revocation")
	s.run(t, "token", "restore", "--user", "alice")
	come(t, s, stolen).isThere(t, "alice")
	soonAudited(t, s, "token_revoked", "alice")
}

// TestNobodyWhoIsTakenBackComesThroughALoginUnderWay: users log in all the time while
// they are blocked.
func TestNobodyWhoIsTakenBackComesThroughALoginUnderWay(t *testing.T) {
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
		go func() { // ends when the logins are refused
			defer close(done)
			for {
				nc, err := logIn()
				if errors.Is(err, io.EOF) {
					// The grant was taken back between the verdict and the browser's taking it.
					// That says "try again later", and the next login says why not.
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
				case <-time.After(5 * time.Millisecond): // within the limits on upgrades
				}
				if err != nil && !strings.Contains(err.Error(), "blocked") && !strings.Contains(err.Error(), "uthorization") {
					t.Errorf("before it was blocked: %v", err)
					return
				}
			}
		}()
		time.Sleep(time.Duration(round) * 7 * time.Millisecond) // somewhere in the middle of logins
		s.run(t, "user", "block", user)
		close(blocked)
		<-done
		close(open)
		for nc := range open {
			testkit.Eventually(t, "who came while the user was blocked is gone", nc.IsClosed)
		}
	}
}
