package gateway_test

import (
	"fmt"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/status"
)

// nats-server sends one copy per queue group over the fan-out's single connection. Thousands of
// groups from one user would make it close that connection repeatedly and stop all delivery.
func TestQueueGroupLimitSpansUserConnections(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	for _, u := range []status.UserID{"alice", "bob"} {
		r.members.set("c1", u, true)
	}
	r.members.set("c2", "alice", true)
	first, second, other := r.login("alice"), r.login("alice"), r.login("bob")
	for i := range fanout.MaxGroups {
		b := []*testClient{first, second}[i%2]
		b.sub("status.c1.engine", fmt.Sprintf("g%d %d", i, i))
		b.sub("status.c1.tool", fmt.Sprintf("g%d 1%d", i, i)) // the same group
	}
	refused := `-ERR 'Permissions Violation for Subscription to "status.c1.engine" using queue "more": you have 10 queue groups in this conversation, which is the limit: leave one first'`
	for _, b := range []*testClient{first, second} {
		b.send("SUB status.c1.engine more 99")
		b.expect(refused)
	}

	other.sub("status.c1.engine", "more 1")
	first.sub("status.c1.engine", "more 2") // another user already created this group
	first.sub("status.c2.engine", "more 3")
	second.sub("status.c1.engine", "4")

	first.send("UNSUB 0", "UNSUB 10")
	first.sub("status.c1.engine", "another 5")
}
