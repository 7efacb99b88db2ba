package gateway_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// evidence builds a gateway.Evidence from the fixture's members and callout rules.
func (r *fixture) evidence() gateway.Evidence {
	return gateway.Evidence{
		Conversation: func(ctx context.Context, id status.ConversationID) (directory.Conversation, error) {
			if ok, _ := r.members.Admits(ctx, id, "alice"); ok {
				return directory.Conversation{ID: id, Owner: "alice"}, nil
			}
			return directory.Conversation{}, fmt.Errorf("%w: %q", directory.ErrNotFound, id)
		},
		Grant: func(ctx context.Context, user status.UserID, ask session.AccessRequest) (*session.Grant, error) {
			claims := jwt.NewUserClaims("preview")
			claims.Name, claims.Subs = string(user), 64
			claims.Sub.Allow = jwt.StringList{"_INBOX.>"}
			claims.Pub.Allow = jwt.StringList{"gateway.token", "gateway.subscriptions"}
			for _, id := range ask.Want {
				if in, _ := r.members.Admits(ctx, id, user); in {
					claims.Sub.Allow.Add(status.ConversationSubjects(id), status.PresenceSubject(id))
					claims.Pub.Allow.Add(status.EdgeSubject(id, "join"))
				}
			}
			return session.GrantOf(claims)
		},
		Blocked:     func(status.UserID) *session.Denial { return nil },
		TokensSince: func(status.UserID) time.Time { return time.Time{} },
	}
}

func (r *fixture) explain(user status.UserID, subject string) session.Explanation {
	r.t.Helper()
	x, err := r.gateway.Explain(r.t.Context(), session.Question{User: user, Subject: subject}, r.evidence())
	testkit.Must(r.t, err)
	return withoutCodes(r.t, x)
}

// withoutCodes checks and removes the error codes, as the test client does for received errors.
func withoutCodes(t testing.TB, x session.Explanation) session.Explanation {
	t.Helper()
	if x.Answer != "" {
		x.Answer = withoutCode(t, x.Answer)
	}
	for i, s := range x.Sessions {
		if s.Answer != "" {
			x.Sessions[i].Answer = withoutCode(t, s.Answer)
		}
	}
	return x
}

var seconds = regexp.MustCompile(`\d+ s$`)

// The test calls Explain before each SUB until a limit is reached. The explanation must match
// the real result, and must not count toward the limit.
func TestExplainPredictsLimits(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name     string
		limits   limit.Options
		allowed  int
		subjects func(i int) string
	}{
		{"categories", limit.Options{MeterRules: limit.MeterRules{Categories: limit.Rule{Value: 3}}}, 3, func(i int) string { return fmt.Sprintf("status.c1.x%d", i) }},
		{"categories in dry run", limit.Options{MeterRules: limit.MeterRules{Categories: limit.Rule{Value: 3, DryRun: true}}}, 5, func(i int) string { return fmt.Sprintf("status.c1.x%d", i) }},
		{"a wildcard that exceeds the remaining limit", limit.Options{MeterRules: limit.MeterRules{Categories: limit.Rule{Value: 8}}}, 1, func(i int) string { return fmt.Sprintf("status.c%d.*", i%2+1) }},
		{"changes", limit.Options{SubscriptionChanges: limit.Rule{Value: 4}}, 4, func(i int) string { return fmt.Sprintf("status.c%d.engine", i) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newFixture(t, gateway.Options{Limits: tt.limits})
			r.addConversations("alice", 5)
			b := r.login("alice")
			if tt.name == "changes" {
				b.spendFreeChanges("c0", "c1", "c2", "c3", "c4")
			}
			for i := range 5 {
				subject := tt.subjects(i)
				x := r.explain("alice", subject)
				for range 3 {
					x = r.explain("alice", subject) // must not count toward the limit
				}
				b.send(fmt.Sprintf("SUB %s %d", subject, i), "PING")
				answer := ""
				if line := b.readLine(); line != "PONG" {
					answer = strings.TrimSuffix(strings.TrimPrefix(line, "-ERR '"), "'")
					b.expect("PONG")
				}
				if x.Allowed != (answer == "") || seconds.ReplaceAllString(x.Answer, "") != seconds.ReplaceAllString(answer, "") {
					t.Fatalf("%d: explained %v %q, the client got %q", i, x.Allowed, x.Answer, answer)
				}
				if want := i < tt.allowed; i <= tt.allowed && x.Allowed != want {
					t.Fatalf("%d: allowed is %v: %q", i, x.Allowed, x.Answer)
				}
			}
		})
	}
}

func TestExplainReportsEachConnection(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{Limits: limit.Options{MeterRules: limit.MeterRules{Categories: limit.Rule{Value: 1}}}})
	r.members.set("c1", "alice", true)
	full, empty := r.login("alice"), r.login("alice")
	full.sub("status.c1.engine", "1")
	x := r.explain("alice", "status.c1.tool")
	if x.Allowed || len(x.Sessions) != 2 || x.Sessions[0].Allowed || !x.Sessions[1].Allowed || x.Answer != x.Sessions[0].Answer {
		t.Fatalf("explained %+v", x)
	}
	last := x.Steps[len(x.Steps)-1]
	if last.Name != "verdict" || !strings.Contains(last.Found, fmt.Sprintf("refused on connection %v, allowed on the others", x.Sessions[0].ID)) {
		t.Errorf("the decision is %+v", last)
	}
	full.send("SUB status.c1.tool 2", "PING")
	if got := full.expect("-ERR"); got != "-ERR '"+x.Answer+"'" {
		t.Errorf("the connection at its limit got %s", got)
	}
	empty.sub("status.c1.tool", "1")
}

func TestExplainStepsNameTheirSource(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.login("alice")
	x := r.explain("alice", "status.c1.engine")
	var names []string
	for _, step := range x.Steps {
		names = append(names, step.Name)
		if step.Found == "" || step.From == "" {
			t.Errorf("step %+v is incomplete", step)
		}
	}
	if got := strings.Join(names, " "); got != "user membership grant limits verdict" {
		t.Errorf("the steps are %s", got)
	}
	before := r.gateway.Stats().Verdicts
	r.explain("alice", "status.c1.engine")
	if now := r.gateway.Stats().Verdicts; now != before {
		t.Errorf("Explain requested %d decisions", now-before)
	}
}

func TestExplainReportsRevocations(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	ev := r.evidence()
	ev.TokensSince = func(status.UserID) time.Time { return time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC) }
	ev.Blocked = func(u status.UserID) *session.Denial {
		if u == "mallory" {
			return &session.Denial{Reason: "user blocked (spam)", Final: true}
		}
		return nil
	}
	x, err := r.gateway.Explain(t.Context(), session.Question{User: "mallory", Subject: "status.c1.engine"}, ev)
	testkit.Must(t, err)
	if x.Allowed || x.Answer != "Authorization Violation: user blocked (spam) [user_blocked]" || !strings.Contains(x.Steps[0].Found, `"mallory" is blocked`) {
		t.Errorf("blocked user: %+v", x)
	}
	x, err = r.gateway.Explain(t.Context(), session.Question{User: "alice", Subject: "status.c1.engine"}, ev)
	testkit.Must(t, err)
	if !x.Allowed || !strings.Contains(x.Steps[0].Found, "issued before 2026-01-02T03:04:05Z are revoked") {
		t.Errorf("user with revoked tokens: %+v", x)
	}
}

func TestExplainFailsWhenEvidenceIsUnavailable(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	ev := r.evidence()
	ev.Grant = func(context.Context, status.UserID, session.AccessRequest) (*session.Grant, error) {
		return nil, &session.Denial{Reason: "the directory is away"}
	}
	if _, err := r.gateway.Explain(t.Context(), session.Question{User: "alice", Subject: "status.c1.engine"}, ev); err == nil {
		t.Error("explained")
	}
}
