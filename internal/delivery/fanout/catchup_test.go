package fanout_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func (r *fixture) subscribeAfter(subject string, to fanout.Receiver, pos streampos.Position) *fanout.Subscription {
	r.t.Helper()
	s, err := r.fanout.SubscribeAfter(r.t.Context(), subject, "1", to, pos)
	if err != nil {
		r.t.Fatal(err)
	}
	r.flush()
	return s
}

// waitLive waits until the subscription has caught up.
func (r *fixture) waitLive(s *fanout.Subscription) {
	r.t.Helper()
	defer func() {
		if r.t.Failed() {
			r.t.Logf("not live; stats: %+v", r.fanout.Stats())
		}
	}()
	testkit.Eventually(r.t, "live", func() bool { return s.Live() })
}

func sequenceRange(from, to uint64) []uint64 {
	var all []uint64
	for n := from; n <= to; n++ {
		all = append(all, n)
	}
	return all
}

func TestSubscribeAfterReplaysThenGoesLive(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	for i := range 30 {
		r.store("c1", "engine", fmt.Sprint(i+1))
	}
	c := newCollector()
	s := r.subscribeAfter("status.c1.engine", c, streampos.Position{After: 10})
	r.waitLive(s)
	r.store("c1", "engine", "31")
	if got := c.waitFor(t, 21); !slices.Equal(got, sequenceRange(11, 31)) {
		t.Fatalf("got %v", got)
	}
	for i, m := range c.all {
		if m.Replayed != (m.Sequence <= 30) {
			t.Errorf("%d: replayed %v", m.Sequence, m.Replayed)
		}
		if got, want := m.Header.Get("Nats-Sequence"), fmt.Sprint(m.Sequence); got != want {
			t.Errorf("status %d has Nats-Sequence %s", m.Sequence, got)
		}
		if got, want := m.Header.Get("Nats-Last-Sequence"), fmt.Sprint(m.Sequence-1); i > 0 && got != want {
			t.Errorf("status %d has Nats-Last-Sequence %q", m.Sequence, got)
		}
		if m.Header.Get(status.HeaderTruncated) != "" {
			t.Errorf("status %d reports truncation", m.Sequence)
		}
	}
	testkit.Eventually(t, "the last delivery is counted", func() bool { return r.fanout.Stats().Delivered >= 21 })
	if got := r.fanout.Stats(); got.Replayed != 20 || got.Delivered != 21 {
		t.Errorf("%+v", got)
	}
}

func TestSubscribeAfterSkipsSeenStatuses(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	for i := range 20 {
		r.store("c1", []string{"engine", "tool"}[i%2], fmt.Sprint(i+1)) // engine gets the odd sequences
	}
	c := newCollector()
	s := r.subscribeAfter("status.c1.*", c, streampos.Position{After: 4, Seen: map[string]uint64{"status.c1.engine": 15}})
	r.waitLive(s)
	r.store("c1", "engine", "21")
	if got := c.waitFor(t, 11); !slices.Equal(got, []uint64{6, 8, 10, 12, 14, 16, 17, 18, 19, 20, 21}) {
		t.Fatalf("got %v", got)
	}
}

func TestSubscribeAfterAtEndReplaysNothing(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	r.store("c1", "engine", "1")
	c := newCollector()
	s := r.subscribeAfter("status.c1.engine", c, streampos.Position{After: 1})
	r.waitLive(s)
	r.store("c1", "engine", "2")
	if got := c.waitFor(t, 1); !slices.Equal(got, []uint64{2}) {
		t.Fatalf("got %v", got)
	}
}

func TestPresenceIsNotReplayed(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	s := r.subscribeAfter("presence.c1", newCollector(), streampos.Position{After: 1})
	if r.stream.replays != 0 || !s.Live() {
		t.Fatal("presence was replayed")
	}
	if _, ok := r.fanout.Place(s); ok {
		t.Fatal("presence has a position")
	}
}

// pacedCollector is a collector whose Ready blocks until the test sends on proceed.
type pacedCollector struct {
	*collector
	proceed chan error
	waiting chan struct{} // signaled when Ready is waiting
}

func newPacedCollector() *pacedCollector {
	return &pacedCollector{collector: newCollector(), proceed: make(chan error), waiting: make(chan struct{}, 1)}
}

func (g *pacedCollector) HasRoom() bool { return false }

func (g *pacedCollector) User() status.UserID { return "alice" }

func (g *pacedCollector) Ready(ctx context.Context) error {
	select {
	case g.waiting <- struct{}{}:
	default:
	}
	select {
	case err := <-g.proceed:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestPacerErrorEndsSubscription(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	r.store("c1", "engine", "1")
	g := newPacedCollector()
	r.subscribeAfter("status.c1.engine", g, streampos.Position{})
	g.proceed <- errors.New("the browser stopped reading")
	g.collector.wait(t, "the end", func(c *collector) bool { return len(c.ended) == 1 })
	if g.ended[0] != "the browser stopped reading" || r.fanout.Stats().Topics != 0 {
		t.Fatalf("ended %q, %+v", g.ended, r.fanout.Stats())
	}
}

// Buffered live statuses must also stop being delivered when the Pacer fails.
func TestPacerErrorWhileDrainingBufferEndsSubscription(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	r.store("c1", "engine", "stored")
	existing, g := newCollector(), newPacedCollector()
	r.subscribe("status.c1.engine", "", existing)
	r.subscribeAfter("status.c1.engine", g, streampos.Position{})
	<-g.waiting // live statuses are buffered from now on
	const held = 100
	for range held {
		r.store("c1", "engine", "held")
	}
	existing.waitFor(t, held)
	g.proceed <- nil // allow the read
	g.proceed <- nil // allow its delivery
	g.proceed <- errors.New("the browser stopped reading")
	g.collector.wait(t, "the end", func(c *collector) bool { return len(c.ended) == 1 })
	if g.ended[0] != "the browser stopped reading" || len(g.sequences()) > held {
		t.Fatalf("ended %q after %d", g.ended, len(g.sequences()))
	}
}

func TestUnsubscribeStopsReplay(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	for i := range 20 {
		r.store("c1", "engine", fmt.Sprint(i+1))
	}
	g := newPacedCollector()
	s := r.subscribeAfter("status.c1.engine", g, streampos.Position{After: 1})
	g.proceed <- nil // allow the read
	g.proceed <- nil // allow delivery of the first page
	first := g.waitFor(t, replayPageSize)
	testkit.Eventually(t, "the position is updated", func() bool { p, _ := r.fanout.Place(s); return p.After == first[len(first)-1] })
	r.fanout.Unsubscribe(s)
	if got := r.fanout.Stats().Topics; got != 0 {
		t.Fatalf("%d topics are left", got)
	}
	if err := r.fanout.Stop(t.Context()); err != nil { // Stop waits for the replay goroutine
		t.Fatal(err)
	}
	if p, _ := r.fanout.Place(s); p.After != first[len(first)-1] {
		t.Errorf("position is %v after %v", p, first)
	}
	if len(g.seqs) != replayPageSize || len(g.ended) != 0 {
		t.Fatalf("got %v, ended %v", g.seqs, g.ended)
	}
}

func TestPermanentReplayFailureEndsSubscription(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{RepairAttempts: 2})
	r.store("c1", "engine", "1")
	c, other := newCollector(), newCollector()
	r.subscribe("status.c1.engine", "", other)
	r.stream.setReadErr(errors.New("the stream is away"))
	r.subscribeAfter("status.c1.engine", c, streampos.Position{})
	c.wait(t, "the end", func(c *collector) bool { return len(c.ended) == 1 })
	if !strings.Contains(c.ended[0], "subscribe again") {
		t.Fatalf("reason %q", c.ended[0])
	}
	if got := r.fanout.Stats(); got.Failed != 1 || got.Topics != 1 {
		t.Fatalf("%+v", got)
	}
	r.store("c1", "engine", "2")
	other.waitFor(t, 1)
}

func TestNextMessageReportsTruncation(t *testing.T) {
	t.Parallel()
	t.Run("replayed message", func(t *testing.T) {
		r := newFixture(t, fanout.Options{})
		for i := range 20 {
			r.store("c1", "engine", fmt.Sprint(i+1))
		}
		r.purgeBelow(6)
		c := newCollector()
		r.subscribeAfter("status.c1.engine", c, streampos.Position{After: 2})
		c.waitFor(t, 15)
		if got := c.truncations(); !maps.Equal(got, map[uint64]string{6: "6"}) {
			t.Fatalf("got truncation notices %v", got)
		}
	})
	t.Run("live message when nothing is stored", func(t *testing.T) {
		r := newFixture(t, fanout.Options{})
		for i := range 3 {
			r.store("c1", "engine", fmt.Sprint(i+1))
		}
		r.purgeBelow(4)
		c, other := newCollector(), newCollector()
		r.subscribe("status.c1.engine", "", other)
		s := r.subscribeAfter("status.c1.engine", c, streampos.Position{After: 1})
		r.waitDelivered(s) // the replay has finished
		if got, _ := r.fanout.Place(s); got.After != 1 {
			t.Fatalf("position %v advanced before the truncation was reported", got)
		}
		r.store("c1", "engine", "4")
		r.store("c1", "engine", "5")
		c.waitFor(t, 2)
		other.waitFor(t, 2)
		if got := c.truncations(); !maps.Equal(got, map[uint64]string{4: "4"}) {
			t.Fatalf("got truncation notices %v", got)
		}
		if got := other.truncations(); len(got) != 0 {
			t.Fatalf("another subscriber got truncation notices %v", got)
		}
		r.waitLive(s)
	})
}

func TestPositionAheadOfStreamReplaysAllWithTruncation(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{RepairAttempts: 2})
	c := newCollector()
	s := r.subscribeAfter("status.c1.engine", c, streampos.Position{After: 400, Seen: map[string]uint64{"status.c1.engine": 500}})
	r.waitDelivered(s) // the replay has finished
	r.store("c1", "engine", "1")
	r.store("c1", "engine", "2")
	if got := c.waitFor(t, 2); !slices.Equal(got, []uint64{1, 2}) {
		t.Fatalf("got %v", got)
	}
	if got := c.truncations(); !maps.Equal(got, map[uint64]string{1: "1"}) {
		t.Fatalf("got truncation notices %v", got)
	}
	r.waitLive(s)
}

func TestGapRecoveryDuringReplayCausesNoDuplicates(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	plain := newCollector()
	r.subscribe("status.c1.engine", "", plain)
	r.store("c1", "engine", "1")
	plain.waitFor(t, 1)
	r.dropLive("status.c1.engine", func() {
		r.store("c1", "engine", "2")
		r.store("c1", "engine", "3")
	})
	// The new subscriber reads statuses from the stream that the topic has not seen.
	c := newCollector()
	s := r.subscribeAfter("status.c1.engine", c, streampos.Position{After: 1})
	c.waitFor(t, 2)
	r.store("c1", "engine", "4") // the topic detects the gap
	if got := c.waitFor(t, 3); !slices.Equal(got, sequenceRange(2, 4)) {
		t.Fatalf("got %v", got)
	}
	if got := plain.waitFor(t, 4); !slices.Equal(got, sequenceRange(1, 4)) {
		t.Fatalf("the other subscriber got %v", got)
	}
	r.waitLive(s)
	r.store("c1", "engine", "5")
	if got := c.waitFor(t, 4); !slices.Equal(got, sequenceRange(2, 5)) {
		t.Fatalf("after the next status: got %v", got)
	}
}

func TestPositionAdvancesWithDelivery(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	r.store("c2", "engine", "1")
	r.store("c1", "engine", "2")
	c := newCollector()
	s := r.subscribe("status.c1.*", "", c)
	want := func(after uint64, seen map[string]uint64) {
		t.Helper()
		p, ok := r.fanout.Place(s)
		if !ok || p.After != after || !maps.Equal(p.Seen, seen) {
			t.Fatalf("position is %v, want %d %v", p, after, seen)
		}
	}
	want(2, nil)
	r.store("c1", "tool", "3")
	c.waitFor(t, 1)
	testkit.Eventually(t, "the position is updated", func() bool { p, _ := r.fanout.Place(s); return p.Seen != nil })
	want(2, map[string]uint64{"status.c1.tool": 3})
	if _, ok := r.fanout.Place(r.subscribe("status.c1.*", "q", newCollector())); ok {
		t.Fatal("a queue group has a position")
	}
}

// truncations returns the values of status.HeaderTruncated by sequence.
func (c *collector) truncations() map[uint64]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	truncated := map[uint64]string{}
	for _, m := range c.all {
		if v := m.Header.Get(status.HeaderTruncated); v != "" {
			truncated[m.Sequence] = v
		}
	}
	return truncated
}
