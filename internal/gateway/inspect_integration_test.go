//go:build integration

package gateway_test

import (
	"strings"
	"testing"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestKickClosesConnectionsAndForcesReauthorization(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	a, a2, b := r.login("alice"), r.login("alice/phone"), r.login("bob")
	a.sub("status.c1.*", "1")
	before := r.callout.count()
	if n := r.gateway.Kick("alice", "please log in again", "operator"); n != 2 {
		t.Fatalf("kicked %d", n)
	}
	for _, kicked := range []*testClient{a, a2} {
		if errs := kicked.expectClosed(ws.StatusGoingAway); len(errs) != 0 || kicked.closeReason != "please log in again" {
			t.Fatalf("closed with %q after %q", kicked.closeReason, errs)
		}
	}
	b.send("PING")
	b.expect("PONG")
	reconnected := r.login("alice")
	if n := r.callout.count(); n != before+1 {
		t.Fatalf("the callout was asked %d times for the login after the kick", n-before)
	}
	reconnected.sub("status.c1.*", "1")
	testkit.Eventually(t, "the kicked sessions are gone", func() bool { return r.gateway.Stats().Sockets == 2 && r.gateway.Stats().Credentials == 2 })
	if n := r.gateway.Kick("nobody", "", "operator"); n != 0 {
		t.Errorf("kicked %d connections of an unknown user", n)
	}
	if n := r.gateway.Kick("alice", strings.Repeat("ü", 100), "operator"); n != 1 {
		t.Errorf("kicked %d", n)
	}
	reconnected.expectClosed(ws.StatusGoingAway)
	if reconnected.closeReason != strings.Repeat("ü", 57) {
		t.Errorf("overlong reason was sent as %q", reconnected.closeReason)
	}
	if n := r.gateway.Kick("bob", "", "operator"); n != 1 {
		t.Errorf("kicked %d", n)
	}
	b.expectClosed(ws.StatusGoingAway)
	if b.closeReason != "connection ended by an operator: reconnect" {
		t.Errorf("default reason is %q", b.closeReason)
	}
}
