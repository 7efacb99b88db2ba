package fanout_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestIdleTopicExpires(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Keep: 50 * time.Millisecond, CheckEvery: 100 * time.Millisecond})
	before := r.live.NumSubscriptions()
	s := r.subscribe("status.c1.engine", "", newCollector())
	r.openIdleTopic("status.c2.engine")
	r.fanout.Unsubscribe(r.subscribe("presence.c1", "", newCollector())) // presence is not stored, so its topic closes immediately
	testkit.Eventually(t, "the idle topic is closed", func() bool { return r.fanout.Stats().Topics == 1 })
	if got := r.live.NumSubscriptions(); got != before+1 {
		t.Errorf("%d upstream subscriptions, %d before", got, before)
	}
	if got := r.fanout.Stats(); got.Kept != 0 || got.Tail.Statuses != 0 {
		t.Errorf("%+v", got)
	}
	c := newCollector()
	r.subscribe("status.c1.engine", "", c)
	r.fanout.Unsubscribe(s)
	r.store("c1", "engine", "1")
	c.waitFor(t, 1)
}

func TestIdleLimitEvictsOldestTopic(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Keep: never, MaxKept: 2})
	for _, c := range []string{"c1", "c2", "c1", "c3"} { // c1 is used again in between
		r.openIdleTopic("status." + c + ".engine")
	}
	for c, kept := range map[string]bool{"c1": true, "c2": false, "c3": true} {
		if got := r.fanout.Topic("status."+c+".engine") != nil; got != kept {
			t.Errorf("%s is open: %v", c, got)
		}
	}
}

func TestNewTopicEvictsIdleTopicAtSubscriptionLimit(t *testing.T) {
	t.Parallel()
	r := newFixtureWithConfig(t, fanout.Options{Keep: never, MaxSubscriptions: 40, CheckEvery: never}, shippedLimit, lowLimit)
	all, subs, err := r.subscribeUntilRejected(100)
	if !errors.Is(err, fanout.ErrUpstreamLimit) {
		t.Fatal(err)
	}
	for _, s := range subs[:10] {
		r.fanout.Unsubscribe(s)
	}
	if got := r.fanout.Stats(); got.Topics != len(all) || got.Kept != 10 {
		t.Fatalf("%+v", got)
	}
	for i := range 10 {
		c := newCollector()
		if _, err := r.fanout.Subscribe(t.Context(), fmt.Sprintf("status.c2.cat%d", i), "", "1", c); err != nil {
			t.Fatalf("subscription %d should replace an idle topic: %v", i, err)
		}
		r.store("c2", fmt.Sprintf("cat%d", i), "live")
		c.waitFor(t, 1)
		if r.fanout.Topic(fmt.Sprintf("status.c1.cat%d", i)) != nil {
			t.Errorf("idle topic %d was not evicted", i)
		}
	}
	if _, err := r.fanout.Subscribe(t.Context(), "status.c3.engine", "", "1", newCollector()); !errors.Is(err, fanout.ErrUpstreamLimit) {
		t.Errorf("one more: %v", err)
	}
	if got := r.fanout.Stats(); got.Topics != len(all) || got.Kept != 0 || got.Upstream > 40 {
		t.Errorf("%+v", got)
	}
}

func TestFullCacheEvictsIdleTopicsFirst(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Keep: never, TailBytes: 1000, CheckEvery: never})
	r.openIdleTopic("status.c1.engine")
	r.openIdleTopic("status.c2.engine")
	c := newCollector()
	r.subscribe("status.c3.engine", "", c)
	r.store("c2", "engine", "1")
	r.store("c1", "engine", "2")
	r.store("c3", "engine", "3")
	c.waitFor(t, 1)
	stored := 1
	kept := func(conversation string) bool { return r.fanout.Topic("status."+conversation+".engine") != nil }
	store := func() {
		r.store("c3", "engine", "more")
		stored++
		c.waitFor(t, stored)
	}
	for kept("c1") && stored < 100 {
		if !kept("c2") {
			t.Fatal("the newer idle topic was evicted first")
		}
		store()
	}
	for kept("c2") && stored < 100 {
		store()
	}
	for range 5 {
		store()
	}
	got := r.fanout.Stats()
	if got.Topics != 1 || got.Tail.Bytes > 1000 || got.Tail.Statuses < 2 || stored > 20 {
		t.Errorf("%+v after %d", got, stored)
	}
}

func TestRecreatedStreamClosesIdleTopic(t *testing.T) {
	t.Parallel()
	r := newFixture(t, keepIdleOptions())
	r.openIdleTopic("status.c1.engine")
	before := r.live.NumSubscriptions()
	r.stream.setEpoch("another")
	r.fanout.CheckEpoch()
	if got := r.fanout.Stats(); got.Topics != 0 || got.Kept != 0 || r.live.NumSubscriptions() != before-1 {
		t.Errorf("%+v, %d upstream, %d before", got, r.live.NumSubscriptions(), before)
	}
}
