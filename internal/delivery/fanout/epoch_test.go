package fanout_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// setEpoch overrides the stream's epoch. An empty string restores the real one.
func (s *faultyStream) setEpoch(epoch string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.epoch = epoch
}

func (r *fixture) epoch() string {
	r.t.Helper()
	epoch, err := r.stream.reader.Epoch(r.t.Context())
	if err != nil || epoch == "" {
		r.t.Fatal(epoch, err)
	}
	return epoch
}

// The sequences are valid in the current stream; only the epoch differs.
func TestPositionFromOtherEpochReplaysFromStart(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{RetryWait: time.Millisecond})
	for _, text := range []string{"1", "2", "3"} {
		r.store("c1", "engine", text)
	}
	for _, pos := range []streampos.Position{
		{Epoch: "another", After: 2},
		{Epoch: "another", Seen: map[string]uint64{"status.c1.engine": 3}},
		{Epoch: "another"},
	} {
		c := newCollector()
		s, err := r.fanout.SubscribeAfter(t.Context(), "status.c1.*", "1", c, pos)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.waitFor(t, 3); !slices.Equal(got, []uint64{1, 2, 3}) {
			t.Fatalf("after %+v: got %v", pos, got)
		}
		if truncated := c.all[0].Header.Get(status.HeaderTruncated); truncated != "1" || c.all[1].Header.Get(status.HeaderTruncated) != "" {
			t.Errorf("after %+v: truncation headers are %q and %q", pos, truncated, c.all[1].Header.Get(status.HeaderTruncated))
		}
		testkit.Eventually(t, "the subscription is live", s.Live)
		if at, ok := r.fanout.Place(s); !ok || at.Epoch != r.epoch() {
			t.Errorf("position is %+v, want epoch %s", at, r.epoch())
		}
		r.fanout.Unsubscribe(s)
	}
}

func TestEveryStatusCarriesEpoch(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	r.store("c1", "engine", "stored")
	c := newCollector()
	s, err := r.fanout.SubscribeAfter(t.Context(), "status.c1.*", "1", c, streampos.Position{})
	if err != nil {
		t.Fatal(err)
	}
	r.flush()
	c.waitFor(t, 1)
	testkit.Eventually(t, "the subscription is live", s.Live)
	r.store("c1", "engine", "live")
	r.dropLive("status.c1.*", func() { r.store("c1", "engine", "missing") })
	r.store("c1", "engine", "live again")
	c.waitFor(t, 4)
	for i, m := range c.all {
		if m.Epoch != r.epoch() {
			t.Errorf("message %d, %s: epoch is %q, want %q", i, m.Data, m.Epoch, r.epoch())
		}
	}
}

func TestRecreatedStreamEndsOldSubscriptions(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: 50 * time.Millisecond})
	r.store("c1", "engine", "1")
	subjects := []string{"status.c1.*", "status.c1.engine", "status.*.engine"}
	var all []*collector
	for _, subject := range subjects {
		c := newCollector()
		all = append(all, c)
		r.subscribe(subject, "", c)
	}
	presence, resumed := newCollector(), newCollector()
	r.subscribe("presence.c1", "", presence)
	if _, err := r.fanout.SubscribeAfter(t.Context(), "status.c1.*", "2", resumed, streampos.Position{}); err != nil {
		t.Fatal(err)
	}
	all = append(all, resumed)
	live := r.live.NumSubscriptions()
	r.stream.setEpoch("another")
	for i, c := range all[:2] {
		c.wait(t, subjects[i]+" ends", func(c *collector) bool { return len(c.ended) == 1 && strings.Contains(c.ended[0], "reset") })
	}
	resumed.wait(t, "the resumed subscription ends", func(c *collector) bool { return len(c.ended) == 1 })
	testkit.Eventually(t, "the upstream subscriptions are closed", func() bool { return r.live.NumSubscriptions() <= live-2 })
	if n := len(presence.ended); n != 0 {
		t.Error("the presence subscription ended")
	}

	// A new subscriber gets a topic for the new stream.
	c := newCollector()
	s := r.subscribe("status.c1.*", "", c)
	if at, _ := r.fanout.Place(s); at.Epoch != "another" {
		t.Errorf("start position is %+v", at)
	}
	r.store("c1", "engine", "2")
	c.waitFor(t, 1)
	r.stream.setEpoch("yet another") // the wildcard has adopted one of the two epochs
	c.wait(t, "it ends", func(c *collector) bool { return len(c.ended) == 1 })
	all[2].wait(t, "the wildcard ends", func(c *collector) bool { return len(c.ended) == 1 })
}

// A topic must not combine the positions of one stream with the epoch of the next.
func TestOpenRetriesIfStreamIsRecreated(t *testing.T) {
	t.Parallel()
	const subject = "status.c1.engine"
	r := newFixture(t, fanout.Options{CheckEvery: never, RetryWait: time.Millisecond})
	r.store("c1", "engine", "1")
	r.stream.setEpoch("one")
	var once sync.Once
	r.stream.onPositions = func() { once.Do(func() { r.stream.setEpoch("another") }) }
	c := newCollector()
	s := r.subscribe(subject, "", c)
	if at, _ := r.fanout.Place(s); at.Epoch != "another" || r.stream.checkCount(subject) != 2 {
		t.Errorf("start position is %+v after %d reads", at, r.stream.checkCount(subject))
	}
	r.store("c1", "engine", "2")
	c.waitFor(t, 1)
}

// The state is not read again for a subject without statuses, so its topic may get an outdated epoch.
func TestEmptyTopicOfRecreatedStreamEndsAtNextEpochCheck(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never})
	r.store("other", "engine", "1")
	r.stream.setEpoch("one")
	r.stream.onPositions = func() { r.stream.setEpoch("another") }
	c := newCollector()
	s := r.subscribe("status.c1.engine", "", c)
	if at, _ := r.fanout.Place(s); at.Epoch != "one" || at.After != 1 {
		t.Errorf("start position is %+v", at)
	}
	r.fanout.CheckEpoch()
	c.wait(t, "the end", func(c *collector) bool { return len(c.ended) == 1 && strings.Contains(c.ended[0], "reset") })
}

func TestUnknownEpochKeepsSubscriptions(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never})
	c := newCollector()
	r.subscribe("status.c1.engine", "", c)
	r.stream.mu.Lock()
	r.stream.unknownEpoch = true
	r.stream.mu.Unlock()
	r.fanout.CheckEpoch()
	r.store("c1", "engine", "1")
	c.waitFor(t, 1)
	if len(c.ended) != 0 {
		t.Error(c.ended)
	}
}

// While the epoch stays the same, only new topics are examined.
func TestRecreatedStreamEndsTopicsOpenedBetweenEpochChecks(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never})
	r.fanout.CheckEpoch()
	one, all := newCollector(), newCollector()
	r.subscribe("status.c1.*", "", one)
	r.subscribe("status.*.*", "", all)
	r.fanout.CheckEpoch()
	r.stream.setEpoch("another")
	r.fanout.CheckEpoch()
	for _, c := range []*collector{one, all} {
		c.wait(t, "the end", func(c *collector) bool { return len(c.ended) == 1 })
	}
}
