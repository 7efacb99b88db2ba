//go:build e2e

package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestLegacyAuditSubjectIsPublishedOnlyWhenSubscribed(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	operator := connectAs(t, s, "operator")
	subscribe := func(subject string) *nats.Subscription {
		sub, err := operator.SubscribeSync(subject)
		if err != nil || operator.FlushTimeout(testkit.WaitLimit) != nil {
			t.Fatalf("subscribe to %s: %v", subject, err)
		}
		return sub
	}
	next := func(sub *nats.Subscription, subject, conversation string) {
		t.Helper()
		m, err := sub.NextMsg(time.Minute)
		if err != nil || m.Subject != subject || !strings.Contains(string(m.Data), `"conversation":"`+conversation+`"`) {
			t.Fatalf("%s: got %+v, %v; want %s about %s", sub.Subject, m, err, subject, conversation)
		}
	}
	all := subscribe("audit.>")
	for _, id := range []string{"first", "second"} {
		s.run(t, "conversation", "create", id, "--owner", "alice")
		next(all, "audit.admin.conversation_created", id)
	}
	s.wantAdminAudit(t, `"conversation":"second"`)
	legacy := subscribe("audit.admin")
	s.run(t, "conversation", "create", "third", "--owner", "alice")
	next(legacy, "audit.admin", "third")
	if err := all.Unsubscribe(); err != nil || operator.FlushTimeout(testkit.WaitLimit) != nil {
		t.Fatalf("unsubscribe: %v", err)
	}
	s.run(t, "conversation", "create", "fourth", "--owner", "alice")
	next(legacy, "audit.admin", "fourth")
}
