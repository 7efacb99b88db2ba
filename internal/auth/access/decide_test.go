package access_test

import (
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// grant returns a grant with the given permissions. An empty pub denies all publishing.
func grant(t *testing.T, sub, pub []string) *session.Grant {
	t.Helper()
	claims := jwt.NewUserClaims("U")
	claims.Name = "alice"
	claims.Sub.Allow.Add(sub...)
	claims.Pub.Allow.Add(append(pub, "nothing.else")...)
	g, err := session.GrantOf(claims)
	testkit.Must(t, err)
	return g
}

// noExtend returns an ExtendFunc that leaves the grant unchanged and returns reason.
func noExtend(reason clienterr.Refusal) access.ExtendFunc {
	return func(g *session.Grant) (*session.Grant, clienterr.Refusal) { return g, reason }
}

func TestSubscribeAllowsOnlySupportedSubjects(t *testing.T) {
	g := grant(t, []string{">"}, nil) // an external callout may grant too much
	longest := strings.Repeat("q", 128)
	for _, c := range []struct{ subject, queue, reason string }{
		{"status.c1.engine", "", ""},
		{"status.c1.*", "", ""},
		{"status.c1.>", "", ""},
		{"status.c1.engine", longest, ""},
		{"presence.c1", "", ""},
		{"_INBOX.x", "", ""},
		{"_INBOX.>", "", ""},
		{"status.c1.engine", longest + "q", clienterr.ReasonQueueTooLong},
		{"status.c1.Engine", "", clienterr.ReasonInvalidCategory},
		{"status.c1.engine.more", "", clienterr.ReasonInvalidCategory},
		{"presence.c1.more", "", clienterr.ReasonNotServed},
		{"edge.c1.join", "", clienterr.ReasonNotServed},
		{"other.x", "", clienterr.ReasonNotServed},
		{"ingest.c1.engine", "", clienterr.ReasonNotServed},
	} {
		r := access.Subscribe(g, c.subject, c.queue, noExtend(clienterr.Refusal{}))
		if r.IsRefused() != (c.reason != "") || r.Reason != c.reason {
			t.Errorf("SUB %s %s: %+v, want %q", c.subject, c.queue, r, c.reason)
		}
	}
	if r := access.Subscribe(g, "status.c1.engine", "_sys_", noExtend(clienterr.Refusal{})); r.Metric != metrics.RefusalPermission {
		t.Errorf("reserved queue group: %+v", r)
	}
}

func TestPublishAllowsOnlyRequests(t *testing.T) {
	g := grant(t, nil, []string{">"})
	for subject, served := range map[string]bool{
		"edge.c1.join": true, "gateway.token": true, "gateway.subscriptions": true,
		"gateway.other": false, "status.c1.engine": false, "other.x": false,
	} {
		if r := access.Publish(g, subject, noExtend(clienterr.Refusal{})); r.IsRefused() == served || !served && r.Reason != clienterr.ReasonNotServed {
			t.Errorf("PUB %s: %+v", subject, r)
		}
	}
}

func TestGrantExtendsOnlyForUncoveredSubjects(t *testing.T) {
	small, large := grant(t, []string{"status.c1.*"}, []string{"edge.c1.*"}), grant(t, []string{"status.*.*"}, []string{"edge.>"})
	calls := 0
	extend := func(*session.Grant) (*session.Grant, clienterr.Refusal) { calls++; return large, clienterr.Refusal{} }
	for i, c := range []struct {
		name string
		r    clienterr.Refusal
		more int
	}{
		{"covered SUB", access.Subscribe(small, "status.c1.engine", "", extend), 0},
		{"covered PUB", access.Publish(small, "edge.c1.join", extend), 0},
	} {
		if c.r.IsRefused() || calls != c.more {
			t.Errorf("%d, %s: %+v, asked %d times", i, c.name, c.r, calls)
		}
	}
	if r := access.Subscribe(small, "status.c2.engine", "", extend); r.IsRefused() || calls != 1 {
		t.Errorf("SUB that extends the grant: %+v, %d calls", r, calls)
	}
	if r := access.Publish(small, "edge.c2.join", extend); r.IsRefused() || calls != 2 {
		t.Errorf("PUB that extends the grant: %+v, %d calls", r, calls)
	}
	if r := access.Publish(small, "status.c2.engine", extend); r.Metric != metrics.RefusalPermission || calls != 2 {
		t.Errorf("PUB that is not a request: %+v, %d calls", r, calls)
	}
	reason := clienterr.Refusal{Metric: metrics.RefusalConversation, Reason: "not theirs"}
	if r := access.Subscribe(small, "status.c2.engine", "", noExtend(reason)); r != reason {
		t.Errorf("SUB with a rejected extension: %+v", r)
	}
	if r := access.Publish(small, "edge.c2.join", noExtend(clienterr.Refusal{})); r.Metric != metrics.RefusalPermission {
		t.Errorf("PUB with a rejected extension: %+v", r)
	}
}
