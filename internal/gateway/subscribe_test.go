package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestSubJoinsConversation(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	b.sub("presence.c1", "2")
	r.store("c1", "engine", "hello")
	b.expectMsg("status.c1.engine 1 ")
	r.store("c1", "tool", "not subscribed")
	r.store("c1", "engine", "again")
	if got := b.expectMsg("status.c1.engine 1 "); !strings.Contains(got, "again") {
		t.Fatalf("got %q", got)
	}
}

func TestDeliveryOmitsInternalHeaders(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	b := r.dial()
	b.connect(map[string]any{"auth_token": "alice", "headers": true})
	b.sub("status.c1.engine", "1")
	r.store("c1", "engine", "one")
	r.store("c1", "engine", "two")
	b.expect("HMSG status.c1.engine 1 ")
	got := b.expect("HMSG status.c1.engine 1 ")
	for _, want := range []string{"Nats-Sequence: 2\r\n", "Nats-Last-Sequence: 1\r\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in %q", want, got)
		}
	}
	for _, omitted := range []string{"Nats-Stream", "Nats-Subject", "Nats-Time-Stamp"} {
		if strings.Contains(got, omitted) {
			t.Errorf("%q in %q", omitted, got)
		}
	}
}

func TestRejectedSubNamesSubjectAndKeepsOthers(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.members.set("c2", "bob", true)
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	tests := []struct{ name, sub, want string }{
		{"another user's conversation", "status.c2.engine 2", `-ERR 'Permissions Violation for Subscription to "status.c2.engine": conversation "c2" is not found or not yours'`},
		{"unknown conversation", "status.c3.engine 2", `-ERR 'Permissions Violation for Subscription to "status.c3.engine": conversation "c3" is not found or not yours'`},
		{"in a queue group", "status.c2.engine q 2", `-ERR 'Permissions Violation for Subscription to "status.c2.engine" using queue "q": conversation "c2" is not found or not yours'`},
		{"all conversations", "status.*.engine 2", `-ERR 'Permissions Violation for Subscription to "status.*.engine": only status, presence and inbox subjects that the login grants are allowed: name one conversation, as in status.<conversation>.*, or subscribe to latest.<user> for all of them'`},
		{"everything", "> 2", `-ERR 'Permissions Violation for Subscription to ">": only status, presence and inbox subjects that the login grants are allowed: name one conversation, as in status.<conversation>.*, or subscribe to latest.<user> for all of them'`},
		{"system events", "$SYS.> 2", `-ERR 'Permissions Violation for Subscription to "$SYS.>": only status, presence and inbox subjects that the login grants are allowed'`},
		{"the server's own queue group", "status.c1.engine _sys_ 2", `-ERR 'Permissions Violation for Subscription to "status.c1.engine" using queue "_sys_": only status, presence and inbox subjects that the login grants are allowed'`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			b.send("SUB " + tt.sub)
			if got := b.readLine(); got != tt.want {
				t.Fatalf("got  %s\nwant %s", got, tt.want)
			}
		})
	}
	r.store("c1", "engine", "still here")
	b.expectMsg("status.c1.engine 1")
	if got := r.callout.count(); got != 2 {
		t.Fatalf("%d callouts, want none for an inaccessible conversation", got)
	}
}

func TestUnsubImmediatelyAndWithMaximum(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	b.send("UNSUB 1", "UNSUB 99", "PING")
	b.expect("PONG")
	r.store("c1", "engine", "nobody")
	b.sub("status.c1.engine", "2")
	b.send("UNSUB 2 2", "PING")
	b.expect("PONG")
	for i := range 4 {
		r.store("c1", "engine", fmt.Sprint(i))
	}
	b.expectMsg("status.c1.engine 2")
	b.expectMsg("status.c1.engine 2")
	b.send("PING")
	b.expect("PONG")
	testkit.Eventually(t, "no topic is left", func() bool { return r.fanout.Stats().Topics == 0 })
}

func TestDuplicateSIDIsIgnored(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	b.sub("status.c1.tool", "1") // ignored, as in nats-server
	r.store("c1", "tool", "x")
	r.store("c1", "engine", "y")
	b.expectMsg("status.c1.engine 1")
}

func TestGrantLimitsSubscriptions(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.callout.set(func(c *fakeCallout) { c.grant = func(_ string, claims *jwt.UserClaims) { claims.Subs = 2 } })
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	b.sub("_INBOX.a.*", "2")
	b.send("SUB status.c1.tool 3")
	b.expect(`-ERR 'Permissions Violation for Subscription to "status.c1.tool": this connection has 2 subscriptions`)
	b.send("UNSUB 1")
	b.sub("status.c1.tool", "4")
}

// Thousands of duplicate subscriptions across one user's connections would delay everyone
// else's statuses by seconds.
func TestDuplicateSubscriptionsAreLimitedPerUser(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.members.set("c1", "bob", true)
	r.callout.set(func(c *fakeCallout) { c.grant = func(_ string, claims *jwt.UserClaims) { claims.Subs = 3 } })
	first := r.login("alice/1")
	for _, b := range []*testClient{first, r.login("alice/2"), r.login("alice/3")} {
		b.sub("status.c1.*", "1")
		b.sub("status.c1.*", "2")
		b.sub("status.c1.>", "3") // equivalent to the wildcard above
	}
	b, other := r.login("alice/4"), r.login("bob")
	b.sub("status.c1.engine", "1") // the first is not a duplicate
	subscribeDuplicate := func() string {
		b.send("SUB status.c1.engine 2", "PING")
		line := b.readLine()
		if line != "PONG" {
			b.expect("PONG")
		}
		return line
	}
	if got, want := subscribeDuplicate(), `-ERR 'Permissions Violation for Subscription to "status.c1.engine": your connections have 6 duplicate subscriptions`; !strings.HasPrefix(got, want) {
		t.Errorf("one more: %q, want %q", got, want)
	}
	other.sub("status.c1.*", "1")
	other.sub("status.c1.*", "2")

	first.send("UNSUB 1", "PING")
	first.expect("PONG")
	b.sub("status.c1.engine", "2")
	b = r.login("alice/5")
	b.sub("status.c1.engine", "1")
	if subscribeDuplicate() == "PONG" {
		t.Error("a second duplicate was accepted")
	}
	testkit.Must(t, first.conn.Close())
	testkit.Eventually(t, "closing a connection releases its duplicates", func() bool { return subscribeDuplicate() == "PONG" })
}

func TestAccessLossEndsOnlyAffectedSubscriptions(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.members.set("c2", "alice", true)
	b, second := r.login("alice"), r.login("alice")
	b.sub("status.c1.engine", "1")
	b.sub("status.c2.engine", "2")
	second.sub("status.c1.*", "1")
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	b.expect(`-ERR 'Permissions Violation for Subscription to "status.c1.engine": your access to conversation "c1" has ended'`)
	second.expect(`-ERR 'Permissions Violation for Subscription to "status.c1.*": your access to conversation "c1" has ended'`)
	r.store("c1", "engine", "secret")
	r.store("c2", "engine", "goes on")
	b.expectMsg("status.c2.engine 2")
	b.send("SUB status.c1.engine 3")
	b.expect(`-ERR 'Permissions Violation for Subscription to "status.c1.engine": conversation "c1" is not found or not yours'`)
	// Access can be restored.
	r.members.set("c1", "alice", true)
	r.gateway.AccessChanged("c1")
	b.sub("status.c1.engine", "4")
}

func TestAccessLossAppliesWhileCalloutIsDown(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.members.set("c2", "alice", true)
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	b.sub("status.c2.engine", "2")
	r.callout.set(func(c *fakeCallout) { c.deny = func(string) *session.Denial { return &session.Denial{Reason: "down"} } })
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	b.expect(`-ERR 'Permissions Violation for Subscription to "status.c1.engine": your access to conversation "c1" has ended'`)
	r.store("c1", "engine", "secret")
	r.store("c2", "engine", "goes on")
	b.expectMsg("status.c2.engine 2")
}

func TestAccessChangeDropsIdleGrant(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	_ = b.conn.Close()
	testkit.Eventually(t, "the socket is gone", func() bool { return r.gateway.Stats().Sockets == 0 })
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	testkit.Eventually(t, "the grant is gone", func() bool { return r.gateway.Stats().Credentials == 0 })
	reconnected := r.login("alice")
	reconnected.send("SUB status.c1.engine 1")
	reconnected.expect("-ERR")
}

func TestQueueGroupLosesNothingWhenMemberAutoUnsubscribes(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	a, b := r.login("alice"), r.login("alice")
	b.send("SUB status.c1.engine q 1", "PING")
	b.expect("PONG")
	const perRound, rounds = 30, 3
	for n := range rounds {
		sid := fmt.Sprint(n)
		a.send("SUB status.c1.* q "+sid, "UNSUB "+sid+" 2", "PING")
		a.expect("PONG")
		for i := range perRound { // nats-server sends about half to each pattern
			r.store("c1", "engine", fmt.Sprint(i))
		}
		a.expectMsg("status.c1.engine " + sid)
		a.expectMsg("status.c1.engine " + sid)
		for range perRound - 2 {
			b.expectMsg("status.c1.engine 1")
		}
	}
	a.send("PING")
	a.expect("PONG")
}

func TestQueueGroupDistributesMessages(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	a, b := r.login("alice"), r.login("alice")
	a.send("SUB status.c1.engine q 1", "PING")
	a.expect("PONG")
	b.send("SUB status.c1.engine q 1", "PING")
	b.expect("PONG")
	r.store("c1", "engine", "one")
	r.store("c1", "engine", "two")
	a.expectMsg("")
	b.expectMsg("")
}

func TestInboxSubscriptionsAreLimited(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	for i := range 64 {
		b.send(fmt.Sprintf("SUB _INBOX.x %d", i))
	}
	b.send("SUB _INBOX.x 64")
	b.expect("-ERR 'Permissions Violation for Subscription to \"_INBOX.x\": this connection has 64 subscriptions")
}

func TestFlappingAccessThrottlesCallouts(t *testing.T) {
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.members.set("c1", "bob", true)
	a, b := r.login("alice"), r.login("bob")
	b.sub("status.c1.engine", "1")
	a.sub("status.c1.engine", "1")
	before, startedAt := r.callout.count(), time.Now()
	for range 300 {
		r.members.set("c1", "alice", false)
		r.gateway.AccessChanged("c1")
		r.members.set("c1", "alice", true)
		r.gateway.AccessChanged("c1")
		time.Sleep(time.Millisecond) // paces the changes; not a synchronization
	}
	// Expect one callout immediately, then one per 250 ms, and none for bob.
	maxCallouts := 2 + int(time.Since(startedAt)/(250*time.Millisecond))
	if got := r.callout.count() - before; got > maxCallouts {
		t.Fatalf("%d callouts in %v, want at most %d", got, time.Since(startedAt), maxCallouts)
	}
	r.members.set("c1", "alice", false)
	lost := time.Now()
	r.gateway.AccessChanged("c1")
	for { // alice may still hold an earlier grant
		a.send("SUB status.c1.engine 9", "PING")
		if line := a.readLine(); strings.HasPrefix(line, "-ERR") {
			break
		}
		if time.Since(lost) > testkit.WaitLimit {
			t.Fatal("access was not revoked")
		}
	}
	r.store("c1", "engine", "for bob")
	b.expectMsg("status.c1.engine 1")
}
