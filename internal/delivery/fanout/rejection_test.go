package fanout

import (
	"errors"
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"
)

func TestIsSubscriptionRejection(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err  error
		want bool
	}{
		{nats.ErrMaxSubscriptionsExceeded, true},
		{fmt.Errorf("%w: Permissions Violation for Subscription to %q", nats.ErrPermissionViolation, "presence.c1"), true},
		{fmt.Errorf("%w: Permissions Violation for Publish to %q", nats.ErrPermissionViolation, "ingest.c1"), false},
		{errors.New(`cannot read the answer of "Subscription to "`), false},
		{nats.ErrSlowConsumer, false},
		{nil, false},
	} {
		if got := isSubscriptionRejection(c.err); got != c.want {
			t.Errorf("%v: %v", c.err, got)
		}
	}
}

func TestSubjectsOverlap(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		a, b string
		want bool
	}{
		{"status.c1.engine", "status.c1.engine", true},
		{"status.c1.engine", "status.c1.tool", false},
		{"status.c1.*", "status.c1.tool", true},
		{"status.*.tool", "status.c1.*", true},
		{"status.*.tool", "status.c1.engine", false},
		{"status.>", "status.c1.engine", true},
		{"status.c1", "status.c1.engine", false},
		{"status.c1.engine.more", "status.c1.*", false},
		{">", "status.c1.*", true},
	} {
		if subjectsOverlap(c.a, c.b) != c.want || subjectsOverlap(c.b, c.a) != c.want {
			t.Errorf("%s and %s", c.a, c.b)
		}
	}
}
