package gateway_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// addConversations makes the user a member of n conversations: c0, c1 and so on.
func (r *fixture) addConversations(user status.UserID, n int) {
	for i := range n {
		r.members.set(status.ConversationID(fmt.Sprintf("c%d", i)), user, true)
	}
}

// requestPresence sends a presence request and returns the next line, a reply or an error.
func (b *testClient) requestPresence(conversation string) string {
	b.t.Helper()
	b.send("PUB edge."+conversation+".presence _INBOX.a 0", "")
	return b.readLine()
}

func withGrantChangeLimit(n int) gateway.Options {
	return withLimits(func(o *limit.Options) { o.GrantChanges.Value = n })
}

func TestGrantNeverEvictsConversationInUse(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.addConversations("alice", 130)
	history := make(chan *nats.Msg, 1)
	_, err := r.edge.ChanSubscribe("edge.c1.history.*.*", history)
	testkit.Must(t, err)
	part := func(m *nats.Msg, text string) {
		p := nats.NewMsg(m.Reply)
		p.Header.Set(status.HeaderSequence, "1")
		p.Header.Set(status.HeaderSubject, "status.c1.engine")
		p.Data = []byte(text)
		testkit.Must(t, m.RespondMsg(p))
	}
	_, err = r.edge.Subscribe("edge.*.presence.*.*", func(m *nats.Msg) { _ = m.Respond([]byte("present")) })
	testkit.Must(t, err)
	testkit.Must(t, r.edge.FlushTimeout(testkit.WaitLimit))
	b := r.login("alice")
	b.sub("status.c0.*", "1")
	b.sub("_INBOX.a", "2")
	b.sub("_INBOX.h", "3")
	b.send("PUB edge.c1.history _INBOX.h 0", "")
	request := <-history
	part(request, "first")
	b.expectMsg("_INBOX.h 3")
	for i := 2; i < 130; i++ {
		if line := b.requestPresence(fmt.Sprintf("c%d", i)); !strings.Contains(line, "present") {
			t.Fatal(line)
		}
	}
	r.store("c0", "engine", "still here")
	b.expectMsg("status.c0.engine 1")
	part(request, "second")
	testkit.Must(t, request.Respond([]byte("end")))
	if line := b.expectMsg("_INBOX.h 3"); !strings.HasSuffix(line, "second") {
		t.Fatalf("the history has a gap: %q", line)
	}
}

func TestFullGrantRejectsNewConversation(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.addConversations("alice", 130)
	a, b := r.login("alice"), r.login("alice")
	for i := range 50 {
		a.sub(fmt.Sprintf("presence.c%d", i), fmt.Sprint(i))
		b.sub(fmt.Sprintf("status.c%d.engine", 50+i), fmt.Sprint(i))
	}
	a.send("SUB presence.c100 100", "PING")
	a.expect(`-ERR 'Permissions Violation for Subscription to "presence.c100": this login has subscriptions or requests in 100 conversations, which is its limit: unsubscribe from one first'`)
	a.expect("PONG")
	a.send("UNSUB 7", "SUB presence.c100 100", "PING")
	a.expect("PONG")
	b.send("SUB status.c7.engine 60", "PING") // c7 was evicted from the grant
	b.expect("-ERR")
	b.expect("PONG")
}

func TestPresenceSubscriptionsAreCountedAsChanges(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withLimits(func(o *limit.Options) { o.SubscriptionChanges.Value = 3 }))
	r.addConversations("alice", 5)
	b := r.login("alice")
	b.spendFreeChanges("c0", "c1", "c2", "c3")
	for i := range 3 {
		b.sub(fmt.Sprintf("presence.c%d", i), fmt.Sprint(i))
	}
	b.send("SUB presence.c3 3", "PING")
	b.expect(`-ERR 'Permissions Violation for Subscription to "presence.c3": more than 3 subscription changes within a minute: try again in `)
	b.expect("PONG")
	testkit.Must(t, b.conn.Close())
	testkit.Eventually(t, "the first socket is closed", func() bool { return r.gateway.Stats().Sockets == 0 })
	b = r.login("alice")
	for i := range 3 { // not counted after a reconnect
		b.sub(fmt.Sprintf("presence.c%d", i), fmt.Sprint(i))
	}
}

func TestResubscribeAfterReconnectIsNotGrantChange(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withGrantChangeLimit(3))
	r.addConversations("alice", 5)
	b := r.login("alice")
	for i := range 3 {
		b.sub(fmt.Sprintf("status.c%d.engine", i), fmt.Sprint(i))
	}
	testkit.Must(t, b.conn.Close())
	testkit.Eventually(t, "the first socket is closed", func() bool { return r.gateway.Stats().Sockets == 0 })
	b = r.login("alice/fresh")
	for i := range 3 {
		b.sub(fmt.Sprintf("status.c%d.engine", i), fmt.Sprint(i))
	}
	b.send("SUB status.c3.engine 3", "PING")
	b.expect(`-ERR 'Permissions Violation for Subscription to "status.c3.engine": more than 3 grant changes within a minute`)
	b.expect("PONG")
}

func TestTokenRefreshCountsAsGrantChange(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withGrantChangeLimit(3))
	b := r.login("alice")
	b.sub("_INBOX.a", "1")
	refresh := func(token string) string {
		b.send(fmt.Sprintf("PUB gateway.token _INBOX.a %d", len(token)), token)
		return b.expectMsg("_INBOX.a 1")
	}
	for i := range 3 {
		if line := refresh(fmt.Sprintf("alice/%d", i)); !strings.Contains(line, `"expires"`) {
			t.Fatal(line)
		}
	}
	logins := r.callout.count()
	if line := refresh("alice/3"); !strings.Contains(line, `"code":429`) || !strings.Contains(line, "more than 3 grant changes within a minute: try again in ") {
		t.Fatal(line)
	}
	if n := r.callout.count() - logins; n != 0 {
		t.Fatalf("%d login decisions for a rejected refresh", n)
	}
	// A login that would extend the grant gets a retry hint, not a denial.
	r.members.set("c1", "alice", true)
	late := r.dial()
	late.send(`CONNECT {"auth_token":"alice/2","user":"c1"}`, "PING")
	if errs := late.expectClosed(1013); len(errs) != 0 || !strings.Contains(late.closeReason, "try again in") {
		t.Fatalf("%q, closed with %q", errs, late.closeReason)
	}
}

func TestDryRunGrantChangeLimitCountsWithoutRejecting(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withLimits(func(o *limit.Options) { o.GrantChanges = limit.Rule{Value: 1, DryRun: true} }))
	r.addConversations("alice", 3)
	b := r.login("alice")
	for i := range 3 {
		b.sub(fmt.Sprintf("status.c%d.engine", i), fmt.Sprint(i))
	}
	b.sub("_INBOX.a", "9")
	b.send("PUB gateway.subscriptions _INBOX.a 0", "")
	if got := readListing(t, b).Limits["grant_changes"]; got.Limit != 1 || got.Used < 1 || got.Left != 0 {
		t.Fatalf("%+v", got)
	}
}
