//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// explanation is the output of `why --json`.
type explanation struct {
	User    string `json:"user"`
	Subject string `json:"subject"`
	Action  string `json:"action"`
	Steps   []struct {
		Step  string `json:"step"`
		Found string `json:"found"`
		From  string `json:"from"`
	} `json:"steps"`
	Allowed  bool   `json:"allowed"`
	Answer   string `json:"answer"`
	Sessions []struct {
		ID      string `json:"id"`
		Allowed bool   `json:"allowed"`
		Answer  string `json:"answer"`
	} `json:"sessions"`
}

// step returns the finding of the named step.
func (x explanation) step(name string) string {
	for _, s := range x.Steps {
		if s.Step == name {
			return s.Found
		}
	}
	return ""
}

func explain(t *testing.T, s *statuswire, args ...string) explanation {
	t.Helper()
	var x explanation
	out := s.run(t, append([]string{"why", "--json"}, args...)...)
	if err := json.Unmarshal([]byte(out), &x); err != nil {
		t.Fatalf("why printed %q: %v", out, err)
	}
	return x
}

// sendOp sends one operation and returns the text of its -ERR, or "" if it is accepted.
func (b *rawClient) sendOp(t *testing.T, operation string) string {
	t.Helper()
	b.send(t, operation+"\r\nPING\r\n")
	errText := ""
	for {
		switch line := b.line(t); {
		case line == "PONG":
			return errText
		case strings.HasPrefix(line, "-ERR '"):
			errText = strings.TrimSuffix(strings.TrimPrefix(line, "-ERR '"), "'")
		}
	}
}

// waitForNoSessions waits until the user has no sessions, so that test cases stay independent.
func (s *statuswire) waitForNoSessions(t *testing.T, user string) {
	t.Helper()
	for deadline := time.Now().Add(testkit.WaitLimit); s.run(t, "session", "list", "--user", user) != "no sessions"; {
		if time.Now().After(deadline) {
			t.Fatalf("%s is still connected", user)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// TestWhyMatchesActualDecision runs `why` before and after the client connects, and compares
// the result with the exact reply that the client gets.
func TestWhyMatchesActualDecision(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice", "--member", "bob", "--category", "deploy")
	s.run(t, "conversation", "create", "wide", "--owner", "alice", "--category", "a1", "--category", "a2", "--category", "a3", "--category", "a4", "--category", "a5")
	for _, tt := range []struct {
		name     string
		user     string
		action   string // "" for subscribe
		subject  string
		queue    string
		allowed  bool
		wantText string // expected in the membership, grant or limits step
	}{
		{"the owner", "alice", "", "status.c1.engine", "", true, `"alice" owns "c1"`},
		{"a member", "bob", "", "status.c1.deploy", "", true, `"bob" is a member of "c1", which "alice" owns`},
		{"a member in a queue group", "bob", "", "status.c1.engine", "workers", true, "is a member"},
		{"a non-member", "mallory", "", "status.c1.engine", "", false, "is not a member of"},
		{"an unknown conversation", "alice", "", "status.nope.engine", "", false, `there is no conversation "nope"`},
		{"an unknown category", "alice", "", "status.c1.nonsense", "", true, `"nonsense" is not one of its categories`},
		{"a wildcard over one conversation", "alice", "", "status.c1.*", "", true, "owns"},
		{"a wildcard over more categories than the default limit", "alice", "", "status.wide.*", "", true, "no limit reached"},
		{"a wildcard over all conversations", "alice", "", "status.*.engine", "", false, "does not name a single conversation"},
		{"everything", "alice", "", ">", "", false, "does not name a single conversation"},
		{"a wildcard over all that follows", "alice", "", "status.c1.>", "", true, "owns"},
		{"more tokens than a status has", "alice", "", "status.c1.engine.x", "", false, "does not allow"},
		{"presence as a member", "bob", "", "presence.c1", "", true, "is a member"},
		{"presence as a non-member", "mallory", "", "presence.c1", "", false, "is not a member of"},
		{"an inbox", "mallory", "", "_INBOX.abc.*", "", true, "does not name a single conversation"},
		{"an internal component's inbox", "alice", "", "_INBOX_gateway.>", "", false, "does not allow"},
		{"the server's own subjects", "alice", "", "$SYS.>", "", false, "does not allow"},
		{"the JetStream API", "alice", "publish", "$JS.API.STREAM.PURGE.STATUS", "", false, "does not allow"},
		{"the server's reserved queue group", "alice", "", "status.c1.engine", "_sys_", false, ""},
		{"a join as the owner", "alice", "", "edge.c1.join", "", true, "allows publish"},
		{"a join as a non-member", "mallory", "", "edge.c1.join", "", false, "is not a member of"},
		{"a join in another's name", "bob", "", "edge.c1.join.alice", "", false, "does not allow"},
		{"publishing a status", "alice", "publish", "status.c1.engine", "", false, "does not allow publish"},
		{"listening to requests", "alice", "subscribe", "edge.c1.join", "", false, "does not allow"},
		{"listing own subscriptions", "bob", "", "gateway.subscriptions", "", true, "allows publish"},
		{"the admin service", "alice", "publish", "admin.why", "", false, "does not allow"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			args := []string{"--user", tt.user, "--subject", tt.subject}
			operation := "SUB " + tt.subject + " 9"
			if tt.queue != "" {
				args = append(args, "--queue", tt.queue)
				operation = "SUB " + tt.subject + " " + tt.queue + " 9"
			}
			if tt.action != "" {
				args = append(args, "--action", tt.action)
			}
			before := explain(t, s, args...)
			if before.Action == "publish" {
				operation = "PUB " + tt.subject + " _INBOX.none 0\r\n"
			}
			token := s.run(t, "token", "--user", tt.user)
			b := openRawClient(t, s)
			b.logIn(t, token, nil)
			connected := explain(t, s, args...)
			got := b.sendOp(t, operation)
			for when, x := range map[string]explanation{"before the login": before, "after it": connected} {
				if x.Allowed != (got == "") || x.Answer != got {
					t.Errorf("%s: explained %v %q, the client got %q", when, x.Allowed, x.Answer, got)
				}
				if reason := x.step("membership") + x.step("grant") + x.step("limits"); !strings.Contains(reason, tt.wantText) {
					t.Errorf("%s: explained with %q, want %q in it", when, reason, tt.wantText)
				}
			}
			if (got == "") != tt.allowed {
				t.Errorf("the client got %q", got)
			}
			if len(before.Sessions) != 0 || len(connected.Sessions) != 1 {
				t.Errorf("%d sessions before the login, %d after it", len(before.Sessions), len(connected.Sessions))
			}
			b.conn.Close()
			s.waitForNoSessions(t, tt.user)
		})
	}
}

var secondsToWait = regexp.MustCompile(`\d+ s\b|retry_after=\d+`)

// TestWhyAtLimit runs `why` just before and just after each limit is reached.
func TestWhyAtLimit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	conf := filepath.Join(dir, "statuswire.conf")
	if err := os.WriteFile(conf, []byte("limits { subscriptions: 12, subscription_changes: 5 }\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startStatuswireIn(t, dir, "--config", conf)
	for _, tt := range []struct {
		name, user    string
		conversations int
		n             int // number of operations that succeed
		operation     func(i int) (op, subject string)
		wantPattern   string // regular expression
	}{
		{"categories", "carla", 1, 10, func(i int) (string, string) {
			subject := fmt.Sprintf("status.carla0.x%d", i)
			return fmt.Sprintf("SUB %s %d", subject, i), subject
		}, `categories 10 of 600, categories_per_conversation 10 of 10, subscription_changes \d+ of 5, grant_changes 1 of 120: categories_per_conversation limit reached`},
		{"subscriptions", "susan", 0, 12, func(i int) (string, string) {
			subject := fmt.Sprintf("_INBOX.%d", i)
			return fmt.Sprintf("SUB %s %d", subject, i), subject
		}, "subscriptions 12 of 12"},
		{"changes", "chang", 6, 11, func(i int) (string, string) {
			subject := fmt.Sprintf("presence.chang%d", i)
			if i == 6 { // let the free first change in each conversation expire
				time.Sleep(limit.BatchPeriod)
			}
			if i >= 6 {
				subject = fmt.Sprintf("status.chang%d.engine", i-6)
			}
			return fmt.Sprintf("SUB %s %d", subject, i), subject
		}, "subscription_changes 5 of 5"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for i := range tt.conversations {
				s.run(t, "conversation", "create", fmt.Sprint(tt.user, i), "--owner", tt.user)
			}
			token := s.run(t, "token", "--user", tt.user)
			b := openRawClient(t, s)
			b.logIn(t, token, nil)
			for i := range tt.n {
				op, subject := tt.operation(i)
				if i == tt.n-1 {
					if x := explain(t, s, "--user", tt.user, "--subject", subject); !x.Allowed {
						t.Fatalf("before the last one: %q", x.Answer)
					}
				}
				if got := b.sendOp(t, op); got != "" {
					t.Fatalf("%d: %s", i, got)
				}
			}
			op, subject := tt.operation(tt.n)
			x := explain(t, s, "--user", tt.user, "--subject", subject)
			got := b.sendOp(t, op)
			if got == "" || x.Allowed || secondsToWait.ReplaceAllString(x.Answer, "") != secondsToWait.ReplaceAllString(got, "") {
				t.Errorf("explained %v %q, the client got %q", x.Allowed, x.Answer, got)
			}
			if !regexp.MustCompile(tt.wantPattern).MatchString(x.step("limits")) {
				t.Errorf("the limits step is %q, want a match for %q", x.step("limits"), tt.wantPattern)
			}
		})
	}
}

// TestWhyTextOutput checks the output of `why` without --json.
func TestWhyTextOutput(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	out := s.run(t, "why", "--user", "alice", "--subject", "status.c1.engine")
	for _, want := range []string{
		`user        "alice" is not connected: the steps below apply to the next connection`,
		`membership  "alice" owns "c1"`,
		`              from: directory entry "c1"`,
		`grant       the grant of the next connection would be extended to this conversation; it then covers "c1" until `,
		`              from: grant that the auth callout would issue now`,
		`limits      the next connection: subscriptions 0 of 256, categories 0 of 600, categories_per_conversation 0 of 10, subscription_changes 0 of 30, grant_changes 0 of 120: no limit reached`,
		`verdict     allowed`,
	} {
		if !strings.Contains(out, want) {
			t.Errorf("it did not print %q:\n%s", want, out)
		}
	}
}
