//go:build e2e

package e2e

import (
	"errors"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// TestNATSGoRoutesErrorsToSubscription checks that nats.go, over WebSocket, delivers a
// rejection to the subscription that it names, and that the other subscriptions continue.
func TestNATSGoRoutesErrorsToSubscription(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, "limits { categories: 10, count_wildcards: true }"))
	s.run(t, "conversation", "create", "c1", "--owner", "alice", "--category", "build", "--category", "deploy")
	s.run(t, "conversation", "create", "c2", "--owner", "bob", "--member", "alice")
	s.run(t, "conversation", "create", "c3", "--owner", "bob")
	token := s.run(t, "token", "--user", "alice")
	nc, err := nats.Connect(s.WS, nats.Token(token), nats.PermissionErrOnSubscribe(true), nats.MaxReconnects(0), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	subscribe := func(subject, queue string) *nats.Subscription {
		t.Helper()
		sub, err := nc.QueueSubscribeSync(subject, queue)
		if err != nil {
			t.Fatal(err)
		}
		if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
			t.Fatal(err)
		}
		return sub
	}
	wantRejected := func(sub *nats.Subscription, reason string) {
		t.Helper()
		_, err := sub.NextMsg(testkit.WaitLimit)
		if !errors.Is(err, nats.ErrPermissionViolation) || !strings.Contains(err.Error(), `Subscription to "`+sub.Subject+`"`) || !strings.Contains(err.Error(), reason) {
			t.Errorf("%s: got %v, want %q", sub.Subject, err, reason)
		}
	}
	kept := subscribe("status.c1.*", "")
	inQueue := subscribe("status.c2.engine", "tabs")
	subscribe("status.c2.tool", "")
	wantRejected(subscribe("status.c3.engine", ""), `conversation "c3" is not found or not yours`)
	wantRejected(subscribe("status.c2.info", ""), "this connection has 10 categories of 10: unsubscribe from one first")
	wantRejected(subscribe("status.c2.*", ""), "it covers 4 more categories, and this connection has 10 of 10")
	wantRejected(subscribe("status.c1.X", ""), "this is no category")
	s.run(t, "conversation", "remove", "c2", "--member", "alice")
	wantRejected(inQueue, `your access to conversation "c2" has ended`)

	if _, err := serviceJetStream(t, s).Publish("status.c1.deploy", []byte(`{"text":"still"}`)); err != nil {
		t.Fatal(err)
	}
	if m, err := kept.NextMsg(testkit.WaitLimit); err != nil || !strings.Contains(string(m.Data), "still") {
		t.Errorf("the remaining subscription got %v, %v", m, err)
	}
	if !nc.IsConnected() {
		t.Error("the connection is gone")
	}
}
