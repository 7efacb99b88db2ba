//go:build integration

package gateway_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/gateway"
)

func TestSSEEndsWhenGrantExpires(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.callout.set(func(c *fakeCallout) { c.lifetime = shortLifetime })
	r.openSSE("c1/events", bearer("alice")).expectEnd(401, 20202, "grant expired: reconnect with a fresh token")
}
