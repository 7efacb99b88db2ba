package fanout_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// gatedCollector is a collector behind a gate that the test opens and closes.
type gatedCollector struct {
	*collector
	awaitedAt atomic.Pointer[time.Time] // when Await last found the gate closed

	gateMu sync.Mutex    // guards opened
	opened chan struct{} // nil while the gate is open
}

func newGatedCollector() *gatedCollector { return &gatedCollector{collector: newCollector()} }

func (c *gatedCollector) Gate() fanout.Gate { return c }

func (c *gatedCollector) closure() chan struct{} {
	c.gateMu.Lock()
	defer c.gateMu.Unlock()
	return c.opened
}

func (c *gatedCollector) Pass() bool { return c.closure() == nil }

func (c *gatedCollector) Await(ctx context.Context) error {
	if opened := c.closure(); opened != nil {
		c.awaitedAt.Store(new(time.Now()))
		select {
		case <-opened:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (c *gatedCollector) closeGate() {
	c.gateMu.Lock()
	defer c.gateMu.Unlock()
	c.opened = make(chan struct{})
}

func (c *gatedCollector) openGate() {
	c.gateMu.Lock()
	defer c.gateMu.Unlock()
	close(c.opened)
	c.opened = nil
}

// wantUpTo checks that c has exactly the sequences from 1 to last.
func (c *collector) wantUpTo(t *testing.T, last int) {
	t.Helper()
	got := c.waitFor(t, last)
	for i, seq := range got {
		if seq != uint64(i+1) || len(got) != last {
			t.Fatalf("got %v, want 1 to %d", got, last)
		}
	}
}

func TestClosedGateDelaysStatusesAndLosesNone(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string]fanout.Options{
		"from the buffer":       {},
		"from the replay cache": {MaxHeld: 4},
		"from the stream":       {MaxHeld: 4, TailBytes: -1},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFixture(t, opts)
			gated, other := newGatedCollector(), newCollector()
			s := r.subscribe("status.c1.*", "", gated)
			r.subscribe("status.c1.*", "", other)
			stored := 0
			store := func(n int) {
				for range n {
					stored++
					r.store("c1", []string{"engine", "tool"}[stored%2], "hi")
				}
				other.wantUpTo(t, stored)
			}
			for range 2 {
				store(3)
				gated.wantUpTo(t, stored)
				passed := stored
				gated.closeGate()
				store(30)
				gated.wantUpTo(t, passed)
				if p, _ := s.Place(); p.Highest() > uint64(passed) {
					t.Errorf("the position %+v covers statuses after %d, which wait", p, passed)
				}
				gated.openGate()
				gated.wantUpTo(t, stored)
			}
			testkit.Eventually(t, "the subscription is live again", s.Live)
		})
	}
}

func TestGateThatKeepsClosingLosesAndRepeatsNothing(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{MaxHeld: 4})
	gated := newGatedCollector()
	r.subscribe("status.c1.*", "", gated)
	const total = 600
	for i := range total {
		switch i % 10 {
		case 3:
			gated.closeGate()
		case 4 + i/10%6:
			gated.openGate()
		}
		r.store("c1", "engine", "hi")
	}
	gated.wantUpTo(t, total)
}

func TestClosedGateStopsReplay(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	other := newCollector()
	from, _ := r.subscribe("status.c1.*", "", other).Place()
	r.store("c1", "engine", "missed")
	gated := newGatedCollector()
	gated.closeGate()
	_, err := r.fanout.SubscribeAfter(t.Context(), "status.c1.*", "1", gated, from)
	testkit.Must(t, err)
	r.store("c1", "engine", "live")
	other.wantUpTo(t, 2)
	gated.wantUpTo(t, 0)
	gated.openGate()
	gated.wantUpTo(t, 2)
}

func TestQueueMemberBehindClosedGateKeepsNewestStatuses(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{MaxHeld: 2, Shards: 1})
	gated := newGatedCollector()
	s := r.subscribe("status.c1.*", "workers", gated)
	gated.closeGate()
	for range 3 {
		r.store("c1", "engine", "hi")
	}
	testkit.Must(t, r.fanout.Settle(t.Context(), s))
	gated.wantUpTo(t, 0)
	gated.openGate()
	if got := gated.waitFor(t, 2); !slices.Equal(got, []uint64{2, 3}) {
		t.Errorf("got %v", got)
	}
}

// deleteStatus deletes the only status of c1 in the category tool.
func (r *fixture) deleteStatus(seq uint64) {
	r.t.Helper()
	reply, err := r.admin.Request("$JS.API.STREAM.PURGE.STATUS", fmt.Appendf(nil, `{"filter":"status.c1.tool","seq":%d}`, seq+1), testkit.WaitLimit)
	testkit.Must(r.t, err)
	if !strings.Contains(string(reply.Data), `"purged":1`) {
		r.t.Fatalf("got %s", reply.Data)
	}
	testkit.Eventually(r.t, "the fan-out has heard of the deletion", r.fanout.IsPurging)
}

func TestStatusDeletedBehindGateIsNotDelivered(t *testing.T) {
	t.Parallel()
	for _, queue := range []string{"", "workers"} {
		for _, wait := range []string{"short", "long"} {
			t.Run(wait+" wait "+queue, func(t *testing.T) {
				r := newFixture(t, fanout.Options{Shards: 1})
				gated := newGatedCollector()
				r.subscribe("status.c1.*", queue, gated)
				other := newCollector()
				r.subscribe("status.c1.*", "", other)
				gated.closeGate()
				for _, category := range []string{"engine", "tool", "engine"} {
					r.store("c1", category, "hi")
				}
				other.wantUpTo(t, 3)
				r.deleteStatus(2)
				if wait == "long" {
					testkit.Eventually(t, "the deletion is over", func() bool { r.fanout.CheckEpoch(); return !r.fanout.IsPurging() })
					gated.waitedFor(t, time.Second/2)
				}
				gated.openGate()
				if got := gated.waitFor(t, 2); !slices.Equal(got, []uint64{1, 3}) {
					t.Errorf("got %v", got)
				}
			})
		}
	}
}

// waitedFor returns when something has waited at the gate for d.
func (c *gatedCollector) waitedFor(t *testing.T, d time.Duration) {
	t.Helper()
	testkit.Eventually(t, "the gate is awaited", func() bool {
		since := c.awaitedAt.Load()
		return since != nil && time.Since(*since) >= d
	})
}

func TestFailedReadAfterGateEndsNoSubscription(t *testing.T) {
	t.Parallel()
	for _, queue := range []string{"", "workers"} {
		r := newFixture(t, fanout.Options{TailBytes: -1, RepairAttempts: 1, Patience: time.Nanosecond, RetryWait: time.Millisecond})
		gated := newGatedCollector()
		r.subscribe("status.c1.*", queue, gated)
		gated.closeGate()
		r.store("c1", "engine", "hi")
		gated.waitedFor(t, time.Second/2)
		r.stream.setReadErr(errStreamDown)
		before := r.stream.readCount()
		gated.openGate()
		testkit.Eventually(t, "the read is repeated", func() bool { return r.stream.readCount() > before+5 })
		r.stream.setReadErr(nil)
		gated.wantUpTo(t, 1)
	}
}

func TestOnlyExpiryBehindGateIsReportedAsGap(t *testing.T) {
	t.Parallel()
	for event, wantGap := range map[string]bool{"deleted": false, "updated": true} {
		r := newFixture(t, fanout.Options{})
		gated, other := newGatedCollector(), newCollector()
		r.subscribe("status.c1.*", "", gated)
		r.subscribe("status.c1.*", "", other)
		gated.closeGate()
		for _, m := range []*nats.Msg{
			{Data: []byte(`{"text":"secret","run":"r"}`)},
			{Data: fmt.Appendf(nil, `{"text":"hi","run":"r","metadata":{"run_event":%q}}`, event), Header: nats.Header{status.HeaderRun: {status.RunHeaderEvent}}},
		} {
			m.Subject = "ingest.c1.engine"
			_, err := r.ingest.RequestMsg(m, testkit.WaitLimit)
			testkit.Must(t, err)
		}
		other.wantUpTo(t, 2)
		r.purgeBelow(2)
		gated.waitedFor(t, time.Second/2)
		gated.openGate()
		got := gated.waitFor(t, 1)
		if hasGap := len(gated.truncations()) > 0; got[0] != 2 || hasGap != wantGap {
			t.Errorf("after the event %s, got %v, with a gap: %t", event, got, hasGap)
		}
	}
}
