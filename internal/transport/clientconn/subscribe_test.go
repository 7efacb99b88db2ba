package clientconn_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
)

func TestSubscriptionDeliversUntilUnsubscribed(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.login("alice")
	one, all := s.mustSubscribe("status.c1.engine", "1"), s.mustSubscribe("status.c1.*", "2")
	r.store("c1", "tool", "a")
	s.expectLines("MSG 2 a")
	s.Unsubscribe(all, 0)
	r.store("c1", "engine", "b")
	s.expectLines("MSG 2 a", "MSG 1 b")
	if s.Sub("2") != nil || s.Sub("1") != one || len(s.Subs()) != 1 {
		t.Errorf("it holds %v", s.Subs())
	}
	if one.Subject() != "status.c1.engine" || one.Queue() != "" || one.SID() != "1" || one.Conversation() != "c1" {
		t.Errorf("it is %s %s %s %s", one.Subject(), one.Queue(), one.SID(), one.Conversation())
	}
}

func TestSubscriptionEndsAtMessageLimit(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.login("alice")
	sub := s.mustSubscribe("status.c1.*", "1")
	s.Unsubscribe(sub, 2)
	if _, maxMessages := sub.Counts(); maxMessages != 2 || s.Sub("1") == nil {
		t.Fatalf("limit is %d, registered: %v", maxMessages, s.Sub("1") != nil)
	}
	for _, text := range []string{"a", "b", "c"} {
		r.store("c1", "engine", text)
	}
	testkit.Eventually(t, "it has ended", func() bool { return s.Sub("1") == nil })
	s.mustSubscribe("status.c1.engine", "2")
	r.store("c1", "engine", "d")
	s.expectLines("MSG 1 a", "MSG 1 b", "MSG 2 d")

	// A subscription that has already reached the limit ends immediately.
	s.Unsubscribe(s.Sub("2"), 1)
	if s.Sub("2") != nil {
		t.Error("the subscription is still registered")
	}
}

func TestSubscribeJoinsConversation(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.login("alice")
	before := r.decisionCount()
	forbidden, missing := s.subscribe("status.c2.*", "1"), s.subscribe("status.c3.*", "1")
	if forbidden.Metric != metrics.RefusalConversation || strings.Replace(forbidden.Reason, "c2", "c3", 1) != missing.Reason {
		t.Errorf("forbidden and missing conversation differ: %+v, %+v", forbidden, missing)
	}
	if r.decisionCount() != before {
		t.Error("requested a decision although the directory denied access")
	}
	s.mustSubscribe("status.c1.engine", "1")
	s.mustSubscribe("status.c1.tool", "2")
	if r.decisionCount() != before+1 || !s.Grant().Covers("c1") {
		t.Errorf("%d decisions for two SUBs in one conversation", r.decisionCount()-before)
	}
}

func TestDeniedSubjectsAreWithheld(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	r.editClaims = func(c *jwt.UserClaims) { c.Sub.Deny.Add("status.c1.secret") }
	s := r.login("alice")
	sub := s.mustSubscribe("status.c1.*", "1")
	if !sub.Filtered() || sub.MayReceive("status.c1.secret") || !sub.MayReceive("status.c1.tool") {
		t.Errorf("filtered %v", sub.Filtered())
	}
	if refused := s.subscribe("status.c1.secret", "2"); refused.Metric != metrics.RefusalPermission {
		t.Errorf("by name: %+v", refused)
	}
	r.store("c1", "secret", "a")
	r.store("c1", "tool", "b")
	s.expectLines("MSG 1 b")
}

func TestInboxesReturnsMatchingSubscriptions(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.login("alice")
	s.spendFreeChanges("c1")
	all, one := s.mustSubscribe("_INBOX.a.>", "1"), s.mustSubscribe("_INBOX.a.b", "2")
	s.mustSubscribe("status.c1.*", "3")
	match := s.Inboxes("_INBOX.a.b")
	if len(match) != 2 || !slices.Contains(match, all) || !slices.Contains(match, one) {
		t.Errorf("both: %v", match)
	}
	if match := s.Inboxes("_INBOX.a.c"); !slices.Equal(match, []*clientconn.Subscription{all}) {
		t.Errorf("the wildcard: %v", match)
	}
	if match := s.Inboxes("status.c1.engine"); match != nil {
		t.Errorf("status subject matched %v", match)
	}
	if usage := s.UserUsage(time.Now())[0]; usage.Used != 1 {
		t.Errorf("%d changes were counted, want only the status subscription", usage.Used)
	}
}

// limitUsage returns the usage of a session's limits by name.
func limitUsage(s *testSession) map[string]int {
	u := s.MeterUsage(time.Now())
	return map[string]int{"subscriptions": u.Subscriptions.Used, "categories": u.Categories.Used, "changes": s.UserUsage(time.Now())[0].Used}
}

func (s *testSession) expectUsage(label string, subscriptions, categories, changes int) {
	s.fixture.t.Helper()
	s.expectSubUsage(label, subscriptions, categories)
	if got := limitUsage(s)["changes"]; got != changes {
		s.fixture.t.Errorf("%s: %d changes, want %d", label, got, changes)
	}
}

// expectSubUsage is like expectUsage, but ignores the change count, which depends on timing if
// one conversation was changed twice.
func (s *testSession) expectSubUsage(label string, subscriptions, categories int) {
	s.fixture.t.Helper()
	got := limitUsage(s)
	if got["subscriptions"] != subscriptions || got["categories"] != categories {
		s.fixture.t.Errorf("%s: %v, want %d subscriptions, %d categories", label, got, subscriptions, categories)
	}
}

// spendFreeChanges makes the first, uncounted change in each conversation, so that later
// changes count.
func (s *testSession) spendFreeChanges(conversations ...string) {
	for _, c := range conversations {
		s.mustSubscribe("presence."+c, "first").Drop() // an UNSUB could count as a change
	}
	time.Sleep(limit.BatchPeriod) // earlier operations would count as the same change
}

func TestAdmitIsAllOrNothing(t *testing.T) {
	r := newFixture(t, withLimits(func(o *limit.Options) { o.Categories.Value = 3 }))
	r.addMember("alice", "c1", "c2")
	s := r.login("alice")
	before := r.decisionCount()
	admit := func(conversation string, categories ...string) (all []*clientconn.Subscription, name limit.Name) {
		for i, category := range categories {
			sub := &subscription{}
			sub.Init(&s.Session, "status."+conversation+"."+category, "", conversation+string(rune('a'+i)))
			all = append(all, &sub.Subscription)
		}
		return all, s.Admit(all...).Limit
	}
	if _, refused := admit("c1", "engine", "tool", "info", "error"); refused != limit.Categories {
		t.Fatalf("four of three: %q", refused)
	}
	s.expectUsage("after a refusal", 0, 0, 0)
	if r.decisionCount() != before {
		t.Error("requested a decision although a limit refused")
	}
	if _, refused := admit("c1", "engine", "tool"); refused != "" {
		t.Fatalf("two of three: %q", refused)
	}
	s.expectUsage("two at once, which are the free first change", 2, 2, 0)
	if _, refused := admit("c2", "engine", "tool"); refused != limit.Categories {
		t.Errorf("two more: %q", refused)
	}
	s.expectUsage("after one more refusal", 2, 2, 0)
}

func TestSubscriptionChangesAreLimitedPerUser(t *testing.T) {
	r := newFixture(t, withLimits(func(o *limit.Options) { o.SubscriptionChanges.Value = 2 }))
	r.addMember("alice", "c1", "c2", "c3")
	s, other := r.login("alice"), r.login("alice")
	s.spendFreeChanges("c1", "c3")
	other.spendFreeChanges("c2")
	s.mustSubscribe("status.c1.*", "1")
	other.mustSubscribe("presence.c2", "1")
	refused := s.subscribe("status.c3.*", "2")
	if refused.Limit != limit.SubscriptionChanges || refused.RetryAfter <= 0 {
		t.Errorf("the third change: %+v", refused)
	}
	s.expectUsage("after it", 1, 6, 2)
	s.mustSubscribe("_INBOX.x", "3")
	s.Unsubscribe(s.Sub("3"), 0)
	s.expectUsage("an inbox", 1, 6, 2)
	s.Unsubscribe(s.Sub("1"), 0) // never refused
	if s.Sub("1") != nil {
		t.Error("the limit prevented an unsubscribe")
	}
}

func TestDryRunLimitsCountWithoutRejecting(t *testing.T) {
	m := metrics.New(metrics.Options{})
	r := newFixture(t, withLimits(func(o *limit.Options) {
		o.Categories = limit.Rule{Value: 1, DryRun: true}
		o.SubscriptionChanges = limit.Rule{Value: 1, DryRun: true}
		o.Operations = limit.Rule{Value: 1, DryRun: true}
	}), func(_ *clientconn.Options, d *clientconn.Deps) { d.Metrics = m })
	r.addMember("alice", "c1", "c2")
	s := r.login("alice")
	s.spendFreeChanges("c1", "c2")
	s.mustSubscribe("status.c1.engine", "1")
	s.mustSubscribe("status.c2.engine", "2")
	for range 5 {
		s.CountOperation()
	}
	text := scrape(m)
	for _, name := range []string{"categories", "subscription_changes", "operations"} {
		if !slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool {
			return strings.Contains(line, "refus") && strings.Contains(line, `"`+name+`"`) && strings.Contains(line, `dry_run="true"`) && !strings.HasSuffix(line, " 0")
		}) {
			t.Errorf("%s was not counted: %s", name, text)
		}
	}
}

func TestGrantOverridesLimits(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	r.editClaims = func(c *jwt.UserClaims) {
		c.Limits.Subs = 2
		c.Tags.Add("categories:1", "changes:7")
	}
	s := r.login("alice")
	s.mustSubscribe("status.c1.engine", "1")
	if refused := s.subscribe("status.c1.tool", "2"); refused.Limit != limit.Categories {
		t.Errorf("the second category: %+v", refused)
	}
	s.mustSubscribe("_INBOX.x.*", "3") // not a category
	if refused := s.subscribe("_INBOX.y.*", "4"); refused.Limit != limit.Subscriptions {
		t.Errorf("the third subscription: %+v", refused)
	}
	if u := s.UserUsage(time.Now())[0]; u.Limit != 7 {
		t.Errorf("changes are limited to %d", u.Limit)
	}
}

func TestWildcardCountsCurrentCategories(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.login("alice")
	s.mustSubscribe("status.c1.*", "1")
	s.expectUsage("the default ones", 1, 6, 0)
	r.set(func() { r.categories = append(slices.Clone(r.categories), "render") })
	r.access.Changed("c1")
	testkit.Eventually(t, "one more is counted", func() bool { return limitUsage(s)["categories"] == 7 })
	s.mustSubscribe("status.c1.render", "2")
	s.expectSubUsage("one that it covers", 2, 7)
	s.Unsubscribe(s.Sub("1"), 0)
	s.expectSubUsage("that one alone", 1, 1)
}

func TestPresenceJoinsOnFirstAndLeavesOnLastSubscription(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1", "c2")
	s := r.login("alice")
	s.mustSubscribe("status.c1.engine", "1")
	s.mustSubscribe("status.c1.tool", "2")
	s.mustSubscribe("presence.c2", "3")
	s.mustSubscribe("_INBOX.x", "4")
	s.Unsubscribe(s.Sub("1"), 0)
	want := []string{"join c1 alice 1", "join c2 alice 1"}
	if got := r.presenceLog(); !slices.Equal(got, want) {
		t.Errorf("presence got %q, want %q", got, want)
	}
	s.Unsubscribe(s.Sub("2"), 0)
	if got := r.presenceLog(); !slices.Equal(got, append(want, "leave c1 alice 1")) {
		t.Errorf("presence got %q", got)
	}
	s.disconnect()
	if got := r.presenceLog(); !slices.Equal(got, append(want, "leave c1 alice 1", "leave c2 alice 1")) {
		t.Errorf("presence got %q", got)
	}
}

func TestAccessLossDeliversStoredStatusesAndKeepsOtherSubscriptions(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1", "c2")
	s := r.login("alice")
	s.mustSubscribe("status.c1.*", "1")
	s.mustSubscribe("status.c2.*", "2")
	for range 3 {
		r.store("c1", "engine", "x")
	}
	r.removeMember("alice", "c1")
	testkit.Eventually(t, "the subscription has ended", func() bool { return s.Sub("1") == nil })
	testkit.Eventually(t, "the transport is notified", func() bool { return len(s.endedSubs()) == 1 })
	if got := s.endedSubs()[0]; !strings.HasPrefix(got, "1 ") || !strings.Contains(got, "c1") {
		t.Errorf("got notification %q", got)
	}
	r.store("c1", "engine", "not theirs")
	r.store("c2", "engine", "y")
	s.expectLines("MSG 1 x", "MSG 1 x", "MSG 1 x", "MSG 2 y")
	s.expectUsage("what is left", 1, 6, 0)
	if strings.Contains(r.log.String(), "access ended") {
		t.Errorf("not all was delivered: %s", r.log)
	}
	if got := r.presenceLog(); !slices.Contains(got, "leave c1 alice 1") || slices.Contains(got, "leave c2 alice 1") {
		t.Errorf("presence got %q", got)
	}
}

func TestResubscribeAfterReconnectIsNotCounted(t *testing.T) {
	m := metrics.New(metrics.Options{})
	r := newFixture(t, withLimits(func(o *limit.Options) { o.SubscriptionChanges.Value = 1 }), func(_ *clientconn.Options, d *clientconn.Deps) { d.Metrics = m })
	r.addMember("alice", "c1", "c2")
	s := r.login("alice")
	s.spendFreeChanges("c1")
	s.mustSubscribe("status.c1.*", "1")
	s.disconnect()
	s = r.login("alice")
	s.mustSubscribe("status.c1.*", "1")
	if refused := s.subscribe("presence.c1", "2"); refused.Limit != limit.SubscriptionChanges {
		t.Errorf("another one: %+v", refused)
	}
	s.disconnect()
	if text := scrape(m); !strings.Contains(text, "statuswire_connection_subscription_changes_sum 1\n") || !strings.Contains(text, "statuswire_connection_subscription_changes_count 2\n") {
		t.Errorf("the metrics and the limit count differently: %s", text)
	}
}

// An -ERR would end the subscription permanently, so the session must be closed instead.
func TestUpstreamFailureClosesSession(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.login("alice")
	testkit.Must(t, r.hub.Deps().Fanout.Stop(t.Context()))
	refused := s.subscribe("status.c1.*", "1")
	if refused.IsRefused() || s.Sub("1") != nil {
		t.Errorf("it is %+v", refused)
	}
	s.expectLines("END the service is not available just now: try again")
	if !strings.Contains(r.log.String(), "failed to subscribe upstream") {
		t.Errorf("the log: %s", r.log)
	}
}

func TestSubscriptionEndedByFanoutReleasesLimits(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.login("alice")
	sub := s.mustSubscribe("status.c1.*", "1")
	sub.Ended(nil, "a hole")
	s.expectUsage("it", 0, 0, 0)
	if got := s.endedSubs(); s.Sub("1") != nil || !slices.Equal(got, []string{"1 a hole"}) {
		t.Errorf("registered: %v, transport notified with %q", s.Sub("1") != nil, got)
	}
	if got := r.presenceLog(); !slices.Equal(got, []string{"join c1 alice 1", "leave c1 alice 1"}) {
		t.Errorf("presence got %q", got)
	}
	// Ending the old subscription again must not affect a new one with the same sid.
	s.mustSubscribe("status.c1.*", "1")
	sub.Ended(nil, "again")
	if s.Sub("1") == nil {
		t.Error("the new subscription with the same sid was ended")
	}
	s.expectSubUsage("the other one", 1, 6)

	early := &subscription{}
	early.Init(&s.Session, "status.c1.engine", "", "2")
	if refused := s.Admit(&early.Subscription); refused.IsRefused() {
		t.Fatalf("refused: %+v", refused)
	}
	early.Ended(nil, "before it was entered")
	if s.Register(&early.Subscription) || s.Sub("2") != nil {
		t.Error("an ended subscription was registered")
	}
}

func TestCategoryAddedDuringJoinIsCounted(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.login("alice")
	r.set(func() {
		r.editClaims = func(*jwt.UserClaims) { // called during the decision, with mu held
			r.categories = append(slices.Clone(r.categories), "render")
			r.access.Changed("c2") // not c1, which would update the session directly
		}
	})
	s.mustSubscribe("status.c1.*", "1")
	if n := limitUsage(s)["categories"]; n != 7 {
		t.Errorf("%d categories are counted, want 7", n)
	}
}
