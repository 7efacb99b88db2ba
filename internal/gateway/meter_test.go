package gateway_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func withLimits(change func(*limit.Options)) gateway.Options {
	var o limit.Options
	change(&o)
	return gateway.Options{Limits: o}
}

func TestCategoryLimitCountsDistinctSubjects(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withLimits(func(o *limit.Options) { o.Categories.Value = 7 }))
	r.members.set("c1", "alice", true)
	r.members.set("c2", "alice", true)
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	b.sub("status.c1.engine", "2")         // a duplicate subject counts once
	b.sub("presence.c1", "3")              // presence is not a category
	b.sub("status.c1.*", "4")              // all six categories of c1
	b.sub("status.c2.engine", "5")         // the seventh
	b.send("SUB status.c2.tool 6", "PING") // one too many
	b.expect(`-ERR 'Permissions Violation for Subscription to "status.c2.tool": this connection has 7 categories of 7: unsubscribe from one first'`)
	b.expect("PONG")
	b.send("UNSUB 5", "PING")
	b.expect("PONG")
	b.sub("status.c2.tool", "6")
	b.send("SUB status.c2.* 7", "PING")
	b.expect(`-ERR 'Permissions Violation for Subscription to "status.c2.*": it covers 5 more categories, and this connection has 7 of 7`)
	b.expect("PONG")
	r.store("c2", "tool", "goes on")
	b.expectMsg("status.c2.tool 6")
}

func TestWildcardCountsNewlyAddedCategories(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withLimits(func(o *limit.Options) { o.Categories.Value = 7 }))
	r.members.set("c1", "alice", true)
	r.members.set("c2", "alice", true)
	b := r.login("alice")
	b.sub("status.c1.*", "1")
	r.members.mu.Lock()
	r.members.categories = append(status.DefaultCategories(), "deploy")
	r.members.mu.Unlock()
	r.gateway.AccessChanged("c1")
	testkit.Eventually(t, "the new category counts", func() bool {
		b.send("SUB _INBOX.a 9", "PUB gateway.subscriptions _INBOX.a 0", "", "UNSUB 9", "PING")
		used := readListing(t, b).Limits["categories"].Used
		b.expect("PONG")
		return used == 7
	})
	b.send("SUB status.c2.engine 2", "PING")
	b.expect("-ERR")
	b.expect("PONG")
}

// listing is the reply to gateway.subscriptions.
type listing struct {
	Subscriptions []struct {
		Subject, SID string
		Delivered    int
	}
	Limits map[string]struct{ Limit, Used, Left int }
}

func readListing(t *testing.T, b *testClient) listing {
	t.Helper()
	_, body, _ := strings.Cut(b.expectMsg("_INBOX.a "), "\t")
	var l listing
	testkit.Must(t, json.Unmarshal([]byte(body), &l))
	return l
}

func TestSubscriptionsRequestListsSubscriptionsAndLimits(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{Limits: limit.DefaultOptions()})
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	b.sub("_INBOX.a", "2")
	r.store("c1", "engine", "one")
	b.expectMsg("status.c1.engine 1")
	b.send("PUB gateway.subscriptions _INBOX.a 0", "")
	l := readListing(t, b)
	if len(l.Subscriptions) != 2 || l.Subscriptions[1].Subject != "status.c1.engine" || l.Subscriptions[1].Delivered != 1 {
		t.Fatalf("%+v", l.Subscriptions)
	}
	for name, want := range map[string][3]int{"categories": {600, 1, 599}, "categories_per_conversation": {10, 1, 9}, "subscriptions": {64, 2, 62}, "subscription_changes": {30, 0, 30}} {
		if got := l.Limits[name]; [3]int{got.Limit, got.Used, got.Left} != want {
			t.Errorf("%s: %+v, want %v", name, got, want)
		}
	}
}

// spendFreeChanges makes the first, uncounted change in each conversation, so that later
// changes count.
func (b *testClient) spendFreeChanges(conversations ...string) {
	b.t.Helper()
	for _, c := range conversations {
		b.sub("status."+c+".workflow", "first-"+c)
	}
	time.Sleep(limit.BatchPeriod) // earlier operations would count as the same change
}

func TestSubscriptionChangesAreCountedPerUser(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withLimits(func(o *limit.Options) { o.SubscriptionChanges.Value = 4 }))
	r.addConversations("alice", 4)
	r.members.set("c1", "bob", true)
	a, b, other := r.login("alice"), r.login("alice/second"), r.login("bob")
	a.spendFreeChanges("c1", "c2", "c3")
	b.spendFreeChanges("c1", "c2")
	for i, c := range []string{"c1", "c2"} {
		a.sub("status."+c+".engine", fmt.Sprint(i))
		b.sub("status."+c+".engine", fmt.Sprint(i))
	}
	a.send("SUB status.c3.tool 2", "PING")
	a.expect(`-ERR 'Permissions Violation for Subscription to "status.c3.tool": more than 4 subscription changes within a minute: try again in `)
	a.expect("PONG")
	a.sub("_INBOX.a", "3") // inbox subscriptions are not counted
	b.send("UNSUB 1", "PING")
	b.expect("PONG") // UNSUB is never refused
	other.sub("status.c1.engine", "1")
}

// One click in a filter of six categories sends several SUB and UNSUB operations. They must
// count as one change.
func TestSubscriptionBurstCountsAsOneChange(t *testing.T) {
	r := newFixture(t, withLimits(func(o *limit.Options) { o.SubscriptionChanges.Value = 30 }))
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	b.sub("_INBOX.a", "9")
	b.spendFreeChanges("c1")
	startedAt := time.Now()
	b.sub("status.c1.*", "0")
	click := []string{"UNSUB 0"}
	for i, c := range []string{"engine", "tool", "workflow", "progress", "error"} {
		click = append(click, fmt.Sprintf("SUB status.c1.%s %d", c, i+1))
	}
	b.send(append(click, "PUB gateway.subscriptions _INBOX.a 0", "")...)
	used := readListing(t, b).Limits["subscription_changes"].Used
	if maxChanges := 1 + int(time.Since(startedAt)/limit.BatchPeriod); used < 1 || used > maxChanges {
		t.Fatalf("%d changes are counted, want %d at most", used, maxChanges)
	}
}

// The first SUB extends the grant, and the following ones stay unread until that is done.
func TestSubscriptionBatchIsOneChangeDespiteSlowCallout(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withLimits(func(o *limit.Options) { o.SubscriptionChanges.Value = 1 }))
	b := r.login("alice")
	r.members.set("c1", "alice", true)
	calls := r.callout.count()
	r.callout.set(func(c *fakeCallout) {
		c.onDecide = func() func() { return func() { time.Sleep(2 * limit.BatchPeriod) } }
	})
	b.send("SUB status.c1.engine 1", "SUB status.c1.tool 2", "PING")
	b.expect("PONG")
	if r.callout.count() == calls {
		t.Error("the SUB did not wait for a callout")
	}
}

func TestResubscribeAfterReconnectIsNotCounted(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withLimits(func(o *limit.Options) { o.SubscriptionChanges.Value = 2 }))
	r.addConversations("alice", 4)
	for range 3 {
		b := r.login("alice")
		b.spendFreeChanges("c1", "c2")
		b.sub("status.c1.engine", "1")
		b.sub("status.c2.engine", "2")
		_ = b.conn.Close()
		testkit.Eventually(t, "the socket is gone", func() bool { return r.gateway.Stats().Sockets == 0 })
	}
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	b.send("SUB status.c1.tool 2", "PING") // a new subject is counted
	b.expect("-ERR")
	b.expect("PONG")
}

func TestOperationRateLimitClosesSocket(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withLimits(func(o *limit.Options) { o.Operations.Value = 20 }))
	b := r.login("alice")
	b.sendRaw([]byte(strings.Repeat("PING\r\n", 200)))
	errs := b.expectClosed(1008)
	if len(errs) != 1 || errs[0] != "-ERR 'too many operations: at most 20 a second'" {
		t.Fatalf("got %q", errs)
	}
}

func TestCategoryAddedDuringWildcardSubscribeIsCounted(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	b.sub("_INBOX.a", "9")
	hold := make(chan struct{})
	r.callout.set(func(c *fakeCallout) { c.hold = hold })
	calls := r.callout.count()
	b.send("SUB status.c1.* 1", "PING")
	testkit.Eventually(t, "the callout is called", func() bool { return r.callout.count() > calls })
	r.members.mu.Lock()
	r.members.categories = append(status.DefaultCategories(), "deploy")
	r.members.mu.Unlock()
	r.gateway.AccessChanged("c1")
	close(hold)
	b.expect("PONG")
	b.send("PUB gateway.subscriptions _INBOX.a 0", "")
	if got := readListing(t, b).Limits["categories"].Used; got != 7 {
		t.Fatalf("%d categories are counted", got)
	}
}

func TestDryRunSubscriptionLimitsCountWithoutRejecting(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withLimits(func(o *limit.Options) {
		o.Categories = limit.Rule{Value: 1, DryRun: true}
		o.SubscriptionChanges = limit.Rule{Value: 1, DryRun: true}
		o.Operations = limit.Rule{Value: 1, DryRun: true}
	}))
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	for i, c := range []string{"engine", "tool", "info"} {
		b.sub("status.c1."+c, fmt.Sprint(i))
	}
	b.sub("_INBOX.a", "9")
	b.send("PUB gateway.subscriptions _INBOX.a 0", "")
	if got := readListing(t, b).Limits["categories"]; got.Used != 3 || got.Limit != 1 {
		t.Fatalf("%+v", got)
	}
}

func TestGrantOverridesLimits(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{Limits: limit.DefaultOptions()})
	r.members.set("c1", "alice", true)
	r.members.set("c2", "alice", true)
	r.callout.set(func(c *fakeCallout) {
		c.grant = func(_ string, claims *jwt.UserClaims) { claims.Tags = jwt.TagList{"categories:1", "changes:1"} }
	})
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	b.send("SUB status.c1.tool 2", "PING")
	b.expect(`-ERR 'Permissions Violation for Subscription to "status.c1.tool": this connection has 1 categories of 1`)
	b.expect("PONG")
	time.Sleep(limit.BatchPeriod) // make each operation a separate change
	b.send("UNSUB 1", "PING")
	b.expect("PONG")
	time.Sleep(limit.BatchPeriod)
	b.send("SUB status.c1.tool 2", "PING")
	b.expect(`-ERR 'Permissions Violation for Subscription to "status.c1.tool": more than 1 subscription changes`)
	b.expect("PONG")
}

func TestRejectedSubDoesNotCountTowardLimits(t *testing.T) {
	t.Parallel()
	r := newFixture(t, withLimits(func(o *limit.Options) { o.SubscriptionChanges.Value, o.Categories.Value = 1, 1 }))
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	for range 5 {
		b.send("SUB status.c9.engine 1", "PING")
		b.expect("-ERR")
		b.expect("PONG")
	}
	b.sub("status.c1.engine", "1")
}

// presenceRecorder records presence joins and leaves.
type presenceRecorder struct {
	mu     sync.Mutex
	events []string
}

func (a *presenceRecorder) record(kind string, c status.ConversationID, u status.UserID, n uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.events = append(a.events, fmt.Sprintf("%s %s %s %d", kind, c, u, n))
}

func (a *presenceRecorder) Join(c status.ConversationID, u status.UserID, n uint64) {
	a.record("join", c, u, n)
}
func (a *presenceRecorder) Leave(c status.ConversationID, u status.UserID, n uint64) {
	a.record("leave", c, u, n)
}

func (a *presenceRecorder) all() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return strings.Join(a.events, ", ")
}

func TestPresenceJoinsOnFirstAndLeavesOnLastSubscription(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.members.set("c2", "alice", true)
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	b.sub("presence.c1", "2")
	b.send("UNSUB 1", "PING")
	b.expect("PONG")
	b.sub("status.c2.engine", "3")
	b.send("UNSUB 2", "PING")
	b.expect("PONG")
	if got, want := r.presence.all(), "join c1 alice 1, join c2 alice 1, leave c1 alice 1"; got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
	_ = b.conn.Close()
	testkit.Eventually(t, "disconnecting leaves presence", func() bool { return strings.HasSuffix(r.presence.all(), ", leave c2 alice 1") })
}

func TestAccessLossLeavesPresence(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	b.expect("-ERR")
	testkit.Eventually(t, "a leave", func() bool { return strings.HasSuffix(r.presence.all(), "leave c1 alice 1") })
}
