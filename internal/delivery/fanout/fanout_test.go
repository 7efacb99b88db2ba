package fanout_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestReceiversShareOneUpstreamSubscription(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	before := r.live.NumSubscriptions()
	var all []*collector
	var subs []*fanout.Subscription
	for range 1000 {
		c := newCollector()
		all = append(all, c)
		subs = append(subs, r.subscribe("status.c1.engine", "", c))
	}
	if got := r.live.NumSubscriptions() - before; got != 1 {
		t.Fatalf("%d upstream subscriptions", got)
	}
	r.store("c1", "engine", "hello")
	for _, c := range all {
		c.waitFor(t, 1)
	}
	for _, s := range subs {
		r.fanout.Unsubscribe(s)
		r.fanout.Unsubscribe(s) // idempotent
	}
	if got := r.live.NumSubscriptions() - before; got != 0 {
		t.Fatalf("%d upstream subscriptions are left", got)
	}
	if got := r.fanout.Stats().Topics; got != 0 {
		t.Fatalf("%d topics are left", got)
	}
}

func TestWildcardReceivesAllCategoriesInOrder(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	c := newCollector()
	r.subscribe("status.c1.*", "", c)
	for i := range 50 {
		r.store("c1", []string{"engine", "tool"}[i%2], fmt.Sprint(i))
		r.store("c2", "engine", "not for c1")
	}
	got := c.waitFor(t, 50)
	if !slices.IsSorted(got) || len(got) != 50 {
		t.Fatalf("got %v", got)
	}
}

func TestQueueGroupDeliversEachMessageToOneMember(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	a, b, plain := newCollector(), newCollector(), newCollector()
	r.subscribe("status.c1.engine", "q", a)
	r.subscribe("status.c1.engine", "q", b)
	r.subscribe("status.c1.engine", "", plain)
	for i := range 20 {
		r.store("c1", "engine", fmt.Sprint(i))
	}
	plain.waitFor(t, 20)
	a.waitFor(t, 10)
	b.waitFor(t, 10)
	if len(a.seqs)+len(b.seqs) != 20 {
		t.Fatalf("the group got %d and %d", len(a.seqs), len(b.seqs))
	}
}

func TestGapIsRecoveredBeforeNextStatus(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	c := newCollector()
	r.subscribe("status.c1.engine", "", c)
	r.store("c1", "engine", "1")
	c.waitFor(t, 1)
	for _, n := range []int{1, 3, 450} { // one, a few, and more than a batch
		have := len(c.waitFor(t, 1))
		r.dropLive("status.c1.engine", func() {
			for i := range n {
				r.store("c1", "engine", fmt.Sprint("lost ", i))
			}
		})
		r.store("c1", "engine", "after")
		got := c.waitFor(t, have+n+1)
		for i, seq := range got {
			if seq != uint64(i+1) {
				t.Fatalf("index %d has sequence %d: %v", i, seq, got)
			}
		}
	}
	if got := r.fanout.Stats().Mended; got != 454 {
		t.Fatalf("recovered %d statuses, want 454", got)
	}
}

func TestWildcardGapRecoveryPreservesSubjectOrder(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	c := newCollector()
	r.subscribe("status.c1.*", "", c)
	r.store("c1", "engine", "1")
	r.store("c1", "tool", "2")
	c.waitFor(t, 2)
	r.dropLive("status.c1.*", func() {
		r.store("c1", "engine", "3")
		r.store("c1", "tool", "4")
		r.store("c1", "info", "5")
	})
	r.store("c1", "tool", "6")
	r.store("c1", "engine", "7")
	r.store("c1", "info", "8")
	got := c.waitFor(t, 8)
	slices.Sort(got)
	if !slices.Equal(got, []uint64{1, 2, 3, 4, 5, 6, 7, 8}) {
		t.Fatalf("got %v", got)
	}
	if i, j := slices.Index(c.texts, `{"text":"3"}`), slices.Index(c.texts, `{"text":"7"}`); i > j {
		t.Fatalf("engine out of order: %v", c.texts)
	}
}

func TestDuplicateIsDropped(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	c := newCollector()
	r.subscribe("status.c1.engine", "", c)
	r.store("c1", "engine", "1")
	r.store("c1", "engine", "2")
	c.waitFor(t, 2)
	duplicate := nats.NewMsg("status.c1.engine")
	duplicate.Header.Set("Nats-Sequence", "1")
	duplicate.Header.Set("Nats-Last-Sequence", "0")
	r.inject(duplicate)
	r.store("c1", "engine", "3")
	if got := c.waitFor(t, 3); !slices.Equal(got, []uint64{1, 2, 3}) {
		t.Fatalf("got %v", got)
	}
	if got := r.fanout.Stats().Doubles; got != 1 {
		t.Fatalf("got %d duplicates, want 1", got)
	}
}

func TestUnrecoverableGapEndsSubscription(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{RepairAttempts: 2})
	c := newCollector()
	r.subscribe("status.c1.engine", "", c)
	r.store("c1", "engine", "1")
	c.waitFor(t, 1)
	r.stream.setReadErr(errors.New("the stream is away"))
	r.dropLive("status.c1.engine", func() { r.store("c1", "engine", "2") })
	r.store("c1", "engine", "3")
	c.wait(t, "the end of the subscription", func(c *collector) bool { return len(c.ended) == 1 })
	if !strings.Contains(c.ended[0], "subscribe again") {
		t.Fatalf("reason %q", c.ended[0])
	}
	if got := r.fanout.Stats(); got.Failed != 1 || got.Topics != 0 {
		t.Fatalf("%+v", got)
	}
}

// loseStatusesDuringOutage subscribes and receives status 1. It then makes stream reads fail
// and drops statuses 2 to last.
func (r *fixture) loseStatusesDuringOutage(subject string, last int) (*collector, *fanout.Subscription) {
	r.t.Helper()
	c := newCollector()
	s := r.subscribe(subject, "", c)
	r.store("c1", "engine", "1")
	r.waitDelivered(s)
	r.stream.setReadErr(errors.New("the stream is away"))
	r.stream.withChecksBlocked(func() { // otherwise dropLive would wait for the recovery that a check starts
		r.dropLive(subject, func() {
			for i := 2; i <= last; i++ {
				r.store("c1", "engine", fmt.Sprint(i))
			}
		})
	})
	return c, s
}

// purgeAndEndOutage waits for a recovery attempt, purges the sequences below first, and lets
// stream reads succeed again.
func (r *fixture) purgeAndEndOutage(first uint64) {
	r.t.Helper()
	testkit.Eventually(r.t, "a recovery attempt", func() bool { return r.stream.readCount() > 0 })
	r.purgeBelow(first)
	r.stream.setReadErr(nil)
}

func TestGapRecoveryReportsTruncation(t *testing.T) {
	t.Parallel()
	t.Run("on the message that reveals the gap", func(t *testing.T) {
		r := newFixture(t, fanout.Options{CheckEvery: never})
		c, _ := r.loseStatusesDuringOutage("status.c1.*", 3)
		r.store("c1", "engine", "4")
		r.store("c1", "engine", "5")
		r.purgeAndEndOutage(4)
		if got := c.waitFor(t, 3); !slices.Equal(got, []uint64{1, 4, 5}) {
			t.Fatalf("got %v", got)
		}
		if got := c.truncations(); !maps.Equal(got, map[uint64]string{4: "4"}) {
			t.Fatalf("got truncation notices %v", got)
		}
	})
	t.Run("on the first retained status", func(t *testing.T) {
		r := newFixture(t, fanout.Options{CheckEvery: never})
		c, _ := r.loseStatusesDuringOutage("status.c1.engine", 5)
		r.store("c1", "engine", "6")
		r.purgeAndEndOutage(4)
		if got := c.waitFor(t, 4); !slices.Equal(got, []uint64{1, 4, 5, 6}) {
			t.Fatalf("got %v", got)
		}
		if got := c.truncations(); !maps.Equal(got, map[uint64]string{4: "4"}) {
			t.Fatalf("got truncation notices %v", got)
		}
	})
}

// A position must not advance past a gap that has not been reported yet, even if another
// subscriber catches up.
func TestPositionStaysBeforeUnreportedGap(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: 20 * time.Millisecond, RepairAttempts: 1000})
	c, s := r.loseStatusesDuringOutage("status.c1.engine", 3)
	r.purgeAndEndOutage(4)
	r.waitDelivered(s)
	r.waitLive(r.subscribeAfter("status.c1.engine", newCollector(), streampos.Position{After: 3}))
	if p, _ := r.fanout.Place(s); p.After != 1 || p.Seen["status.c1.engine"] > 1 {
		t.Errorf("position is %+v", p)
	}
	r.store("c1", "engine", "4")
	c.waitFor(t, 2)
	if got := c.truncations(); !maps.Equal(got, map[uint64]string{4: "4"}) {
		t.Errorf("got truncation notices %v", got)
	}
}

func TestGapRecoveryRetriesLaggingReplica(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never})
	c := newCollector()
	r.subscribe("status.c1.engine", "", c)
	r.store("c1", "engine", "1")
	c.waitFor(t, 1)
	// The live message is ahead of what the stream returns.
	ahead := func(seq, prev string) *nats.Msg {
		m := nats.NewMsg("status.c1.engine")
		m.Header.Set("Nats-Sequence", seq)
		m.Header.Set("Nats-Last-Sequence", prev)
		return m
	}
	r.inject(ahead("3", "2"))
	testkit.Eventually(t, "a recovery attempt", func() bool { return r.stream.readCount() > 0 })
	r.dropLive("status.c1.engine", func() {
		r.store("c1", "engine", "2")
		r.store("c1", "engine", "3")
	})
	if got := c.waitFor(t, 3); !slices.Equal(got, sequenceRange(1, 3)) {
		t.Fatalf("got %v", got)
	}
}

func TestSubscribeFailsOnceStopped(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	if err := r.fanout.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := r.fanout.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, err := r.fanout.Subscribe(t.Context(), "status.c1.engine", "", "1", newCollector())
	if !errors.Is(err, fanout.ErrStopped) {
		t.Fatalf("got %v", err)
	}
}

func TestSubscriptionChurnLeaksNoTopics(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	done := make(chan struct{})
	for g := range 8 {
		go func() {
			defer func() { done <- struct{}{} }()
			for i := range 50 {
				c := newCollector()
				s, err := r.fanout.Subscribe(t.Context(), fmt.Sprintf("status.c%d.engine", i%3), "", "1", c)
				if err != nil {
					t.Errorf("worker %d: %v", g, err)
					return
				}
				r.fanout.Unsubscribe(s)
			}
		}()
	}
	for i := range 100 {
		r.store(fmt.Sprintf("c%d", i%3), "engine", "x")
	}
	for range 8 {
		select {
		case <-done:
		case <-time.After(20 * time.Second):
			t.Fatal("stuck")
		}
	}
	if got := r.fanout.Stats().Topics; got != 0 {
		t.Fatalf("%d topics are left", got)
	}
}
