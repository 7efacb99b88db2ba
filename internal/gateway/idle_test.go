package gateway_test

import (
	"fmt"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// loginAndDisconnect logs in with the token and closes the connection.
func (r *fixture) loginAndDisconnect(token string) {
	r.t.Helper()
	before := r.gateway.Stats().Sockets
	b := r.login(token)
	testkit.Must(r.t, b.conn.Close())
	testkit.Eventually(r.t, "the socket is closed", func() bool { return r.gateway.Stats().Sockets == before })
}

// countCallouts returns the number of login decisions made while do runs.
func (r *fixture) countCallouts(do func()) int {
	before := r.callout.count()
	do()
	return r.callout.count() - before
}

// A user who keeps presenting new tokens must not fill memory with grants (up to 190 KiB each)
// or evict those of other users.
func TestIdleGrantsAreLimitedPerUser(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{Idle: access.IdleOptions{Grants: 6, PerUser: 4}})
	r.loginAndDisconnect("bob/phone")
	for i := range 10 {
		r.loginAndDisconnect(fmt.Sprintf("alice/%d", i))
	}
	if n := r.gateway.Stats().IdleGrants; n != 1+4 {
		t.Fatalf("%d grants are kept", n)
	}
	if n := r.countCallouts(func() {
		r.loginAndDisconnect("bob/phone")
		r.loginAndDisconnect("alice/9")
		r.loginAndDisconnect("alice/6")
	}); n != 0 {
		t.Fatalf("%d login decisions for grants that are kept", n)
	}
	// Alice's least recently used grant is now 7.
	r.loginAndDisconnect("alice/new")
	if n := r.countCallouts(func() { r.loginAndDisconnect("alice/6") }); n != 0 {
		t.Fatal("a grant was dropped that was used just before")
	}
	if n := r.countCallouts(func() { r.loginAndDisconnect("alice/7") }); n != 1 {
		t.Fatal("the least recently used grant was not evicted")
	}
}

func TestIdleGrantsEvictLeastRecentlyUsed(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{Idle: access.IdleOptions{Grants: 3}})
	for _, user := range []string{"ann", "bob", "cid", "ann", "dora"} {
		r.loginAndDisconnect(user)
	}
	if n := r.gateway.Stats().IdleGrants; n != 3 {
		t.Fatalf("%d grants are kept", n)
	}
	if n := r.countCallouts(func() { r.loginAndDisconnect("ann"); r.loginAndDisconnect("cid"); r.loginAndDisconnect("dora") }); n != 0 {
		t.Fatalf("%d login decisions for grants that are kept", n)
	}
	if n := r.countCallouts(func() { r.loginAndDisconnect("bob") }); n != 1 {
		t.Fatal("the least recently used grant was not evicted")
	}
}
