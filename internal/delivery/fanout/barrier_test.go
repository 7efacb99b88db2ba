package fanout_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func (r *fixture) waitDelivered(s *fanout.Subscription) {
	r.t.Helper()
	if err := r.fanout.Settle(r.t.Context(), s); err != nil {
		r.t.Fatal(err)
	}
}

// sequences returns the sequences received so far.
func (c *collector) sequences() []uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.seqs)
}

func TestSettleWaitsForGapRecovery(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	c := newCollector()
	s := r.subscribe("status.c1.engine", "", c)
	r.store("c1", "engine", "1")
	r.stream.setReadErr(errors.New("the stream is away"))
	r.dropLive("status.c1.engine", func() { r.store("c1", "engine", "2") })
	r.store("c1", "engine", "3")
	settled := make(chan error, 1)
	go func() { settled <- r.fanout.Settle(t.Context(), s) }()
	testkit.Eventually(t, "a recovery attempt", func() bool { return r.stream.readCount() > 0 })
	select {
	case err := <-settled:
		t.Fatalf("Settle returned %v while a status was missing", err)
	default:
	}
	r.stream.setReadErr(nil)
	if err := <-settled; err != nil {
		t.Fatal(err)
	}
	if got := c.sequences(); !slices.Equal(got, sequenceRange(1, 3)) {
		t.Fatalf("got %v", got)
	}
}

func TestSettleReturnsWhenGapRecoveryFails(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{RepairAttempts: 2})
	c := newCollector()
	s := r.subscribe("status.c1.engine", "", c)
	r.store("c1", "engine", "1")
	r.stream.setReadErr(errors.New("the stream is away"))
	r.dropLive("status.c1.engine", func() { r.store("c1", "engine", "2") })
	r.store("c1", "engine", "3")
	r.waitDelivered(s)
	c.wait(t, "the end", func(c *collector) bool { return len(c.ended) == 1 })
}

func TestSettleWaitsForReplay(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	for i := range 20 {
		r.store("c1", "engine", fmt.Sprint(i+1))
	}
	g := newPacedCollector()
	s := r.subscribeAfter("status.c1.engine", g, streampos.Position{After: 1})
	<-g.waiting
	r.store("c1", "engine", "21")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := r.fanout.Settle(ctx, s); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("Settle returned %v before the replay finished", err)
	}
	close(g.proceed)
	r.waitDelivered(s)
	if got := g.sequences(); !slices.Equal(got, sequenceRange(2, 21)) {
		t.Fatalf("got %v", got)
	}
}

func TestSettleReturnsForEndedSubscription(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	s := r.subscribe("status.c1.engine", "", newCollector())
	r.fanout.Unsubscribe(s)
	r.waitDelivered(s)
	queued := r.subscribe("status.c1.engine", "q", newCollector())
	r.waitDelivered(queued)
	r.waitDelivered(r.subscribe("presence.c1", "", newCollector()))
	if err := r.fanout.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := r.fanout.Settle(t.Context(), queued); !errors.Is(err, fanout.ErrStopped) {
		t.Fatalf("after stop: %v", err)
	}
}
