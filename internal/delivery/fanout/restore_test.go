package fanout_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// restart replaces the fixture's fan-out with a new one.
func (r *fixture) restart(opts fanout.Options) {
	r.t.Helper()
	if err := r.fanout.Stop(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
	r.fanout = fanout.New(r.live, r.stream, opts)
	if err := r.fanout.Start(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
	f := r.fanout
	r.t.Cleanup(func() { _ = f.Stop(context.Background()) })
}

func TestRestoreReadsMissedStatusesOnce(t *testing.T) {
	t.Parallel()
	const conversations = 100
	r := newFixture(t, keepIdleOptions())
	positions := map[string]streampos.Position{}
	subject := func(i int) string { return fmt.Sprintf("status.c%d.%s", i, []string{"engine", "*"}[i%2]) }
	for i := range conversations {
		positions[subject(i)] = r.openIdleTopic(subject(i))
	}
	for n := range 3 {
		for i := range conversations {
			r.store(fmt.Sprintf("c%d", i), "engine", fmt.Sprint(n))
		}
	}
	positions["status.*.engine"], positions["presence.c1"], positions["no subject"] = streampos.Position{}, streampos.Position{}, streampos.Position{}
	r.restart(keepIdleOptions())
	before := r.stream.queryCount()
	if err := r.fanout.Restore(t.Context(), positions); err != nil {
		t.Fatal(err)
	}
	// Expect queries for the positions of 100 subjects, the state before and after, and two
	// pages of statuses.
	if n := r.stream.queryCount() - before; n > 8 {
		t.Errorf("the stream was queried %d times", n)
	}
	if got := r.fanout.Stats(); got.Topics != conversations || got.Kept != conversations || got.Tail.Statuses != 3*conversations {
		t.Errorf("%+v", got)
	}
	for i := range conversations {
		r.store(fmt.Sprintf("c%d", i), "engine", "after the restart")
		r.waitTopicCurrent(subject(i))
		c := newCollector()
		if !r.servedFromCache(func() { r.subscribeAfter(subject(i), c, positions[subject(i)]) }) {
			t.Fatalf("%s was not served from the cache", subject(i))
		}
		n := uint64(i + 1)
		if got := c.waitFor(t, 4); !slices.Equal(got, []uint64{n, n + conversations, n + 2*conversations, n + 3*conversations}) {
			t.Fatalf("%s got %v", subject(i), got)
		}
		for k, m := range c.all {
			if want := fmt.Sprint(c.seqs[max(k-1, 0)]); k > 0 && m.Header.Get("Nats-Last-Sequence") != want {
				t.Errorf("status %d has Nats-Last-Sequence %q, want %s", m.Sequence, m.Header.Get("Nats-Last-Sequence"), want)
			}
		}
	}
}

func TestRestoredTopicServesUpToDateClientFromCache(t *testing.T) {
	t.Parallel()
	r := newFixture(t, keepIdleOptions())
	r.store("c1", "engine", "1")
	pos := r.openIdleTopic("status.c1.engine")
	for range 10 {
		r.store("c2", "engine", "of others")
	}
	r.restart(keepIdleOptions())
	if err := r.fanout.Restore(t.Context(), map[string]streampos.Position{"status.c1.engine": pos}); err != nil {
		t.Fatal(err)
	}
	if got := r.fanout.Stats(); got.Tail.Statuses != 0 {
		t.Errorf("%+v", got)
	}
	c := newCollector()
	if !r.servedFromCache(func() { r.subscribeAfter("status.c1.engine", c, pos) }) {
		t.Error("not served from the cache")
	}
	r.store("c1", "engine", "live")
	if got := c.waitFor(t, 1); !slices.Equal(got, []uint64{12}) {
		t.Errorf("got %v", got)
	}
}

func TestSubscribeWaitsForRestore(t *testing.T) {
	t.Parallel()
	r := newFixture(t, keepIdleOptions())
	pos := r.openIdleTopic("status.c1.engine")
	r.store("c1", "engine", "1")
	r.restart(keepIdleOptions())
	hold := make(chan struct{})
	r.stream.blockRange(hold)
	var restoring sync.WaitGroup
	restoring.Go(func() {
		if err := r.fanout.Restore(t.Context(), map[string]streampos.Position{"status.c1.engine": pos}); err != nil {
			t.Error(err)
		}
	})
	testkit.Eventually(t, "the topic is created", func() bool { return r.fanout.Stats().Topics == 1 })
	c := newCollector()
	var resumed sync.WaitGroup
	resumed.Go(func() {
		if _, err := r.fanout.SubscribeAfter(t.Context(), "status.c1.engine", "1", c, pos); err != nil {
			t.Error(err)
		}
	})
	testkit.Eventually(t, "the stream is being read", func() bool { return r.stream.rangeStarted() })
	r.store("c1", "engine", "2")
	close(hold)
	restoring.Wait()
	resumed.Wait()
	if got := c.waitFor(t, 2); !slices.Equal(got, []uint64{1, 2}) {
		t.Errorf("got %v", got)
	}
}

func TestConcurrentOpensAreBatched(t *testing.T) {
	t.Parallel()
	const topics = 200
	r := newFixture(t, fanout.Options{})
	for i := range topics {
		r.store(fmt.Sprintf("c%d", i), "engine", "1")
	}
	before := r.stream.queryCount()
	hold := make(chan struct{})
	r.stream.blockState(hold)
	var all sync.WaitGroup
	for i := range topics {
		all.Go(func() {
			s, err := r.fanout.Subscribe(t.Context(), fmt.Sprintf("status.c%d.engine", i), "", "1", newCollector())
			if err != nil {
				t.Error(err)
				return
			}
			if p, _ := r.fanout.Place(s); p.After < uint64(i+1) {
				t.Errorf("topic %d starts at %+v", i, p)
			}
		})
	}
	testkit.Eventually(t, "all wait", func() bool { return r.fanout.Stats().Topics == topics })
	close(hold)
	all.Wait()
	if n := r.stream.queryCount() - before; n > topics/4 {
		t.Errorf("the stream was queried %d times for %d topics", n, topics)
	}
}
