package fanout_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// teeReceiver delivers to two collectors.
type teeReceiver [2]*collector

func (b teeReceiver) Deliver(m *fanout.Message, s *fanout.Subscription) {
	b[0].Deliver(m, s)
	b[1].Deliver(m, s)
}

func (b teeReceiver) Ended(*fanout.Subscription, string) {}
func (b teeReceiver) Deleted(uint64)                     {}

// limitedCollector is a collector that accepts a limited number of offers.
type limitedCollector struct {
	*collector
	remaining atomic.Int64
}

func (p *limitedCollector) Offer(m *fanout.Message, s *fanout.Subscription) bool {
	if p.remaining.Add(-1) < 0 {
		return false
	}
	p.Deliver(m, s)
	return true
}

func TestQueueGroupSpansPatterns(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Shards: 4})
	all := newCollector() // receives for all members, to detect duplicates
	var members []*collector
	for _, pattern := range []string{"status.c1.*", "status.c1.*", "status.c1.engine", "status.c1.>", "status.c1.engine"} {
		c := newCollector()
		members = append(members, c)
		r.subscribe(pattern, "q", teeReceiver{c, all})
	}
	other, tool := newCollector(), newCollector()
	r.subscribe("status.c1.engine", "another", other)
	r.subscribe("status.c1.tool", "q", tool)
	const count = 20
	for i := range count * len(members) {
		r.store("c1", "engine", fmt.Sprint(i))
	}
	all.waitFor(t, count*len(members))
	other.waitFor(t, count*len(members))
	for i, c := range members {
		got := c.waitFor(t, count)
		if len(got) != count || !slices.IsSorted(got) {
			t.Errorf("member %d got %v", i, got)
		}
	}
	if n := len(tool.seqs); n > 0 {
		t.Errorf("%d messages for a pattern that does not match", n)
	}
}

func TestQueueGroupSkipsMemberThatRejectsOffer(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	first, second, rest := &limitedCollector{collector: newCollector()}, &limitedCollector{collector: newCollector()}, newCollector()
	first.remaining.Store(3)
	second.remaining.Store(5)
	r.subscribe("status.c1.*", "q", first)
	r.subscribe("status.c1.engine", "q", second)
	r.subscribe("status.c1.engine", "q", rest)
	for i := range 30 {
		r.store("c1", "engine", fmt.Sprint(i))
	}
	rest.waitFor(t, 22)
	if len(first.seqs) != 3 || len(second.seqs) != 5 || len(rest.seqs) != 22 {
		t.Fatalf("got %d, %d and %d", len(first.seqs), len(second.seqs), len(rest.seqs))
	}
}

func TestQueueGroupDeliversWhenAllOffersAreRejected(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	only := &limitedCollector{collector: newCollector()}
	r.subscribe("status.c1.engine", "q", only)
	r.store("c1", "engine", "the receiver knows why it does not want it")
	only.waitFor(t, 1)
}

// blockingCollector is a collector whose Deliver blocks until release is closed.
type blockingCollector struct {
	*collector
	reached, release chan struct{}
}

func (h blockingCollector) Deliver(m *fanout.Message, s *fanout.Subscription) {
	select {
	case h.reached <- struct{}{}:
	default:
	}
	<-h.release
	h.collector.Deliver(m, s)
}

func TestQueueGroupReroutesInFlightMessagesOnUnsubscribe(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Shards: 1})
	slow := blockingCollector{newCollector(), make(chan struct{}, 1), make(chan struct{})}
	r.subscribe("status.c2.engine", "", slow) // blocks the only shard
	r.store("c2", "engine", "wait")
	<-slow.reached
	leaving, staying := newCollector(), newCollector()
	s := r.subscribe("status.c1.*", "q", leaving)
	r.subscribe("status.c1.engine", "q", staying)
	for i := range 50 {
		r.store("c1", "engine", fmt.Sprint(i)) // nats-server spreads these over both patterns
	}
	r.fanout.Unsubscribe(s)
	for i := range 50 {
		r.store("c1", "engine", fmt.Sprint("more ", i))
	}
	close(slow.release)
	got := staying.waitFor(t, 100)
	if len(got) != 100 || !slices.IsSorted(got) || len(leaving.seqs) > 0 {
		t.Fatalf("got %v, and the unsubscribed member got %v", got, leaving.seqs)
	}
	if n := r.fanout.Stats().Topics; n != 2 {
		t.Fatalf("%d topics are left", n)
	}
}

// A client must not take messages from a service's queue group by using the same name.
func TestClientQueueGroupIsSeparateFromServiceGroup(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	services := newCollector()
	for range 2 {
		if _, err := r.live.QueueSubscribe("status.c1.*", "indexer", func(m *nats.Msg) {
			services.Deliver(&fanout.Message{Data: m.Data}, nil)
		}); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.live.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	clients := newCollector()
	for range 3 {
		r.subscribe("status.c1.*", "indexer", clients)
	}
	odd := newCollector() // a name that is not a valid token
	r.subscribe("status.c1.*", "in dexer.*.>", odd)
	const n = 60
	for i := range n {
		r.store("c1", "engine", fmt.Sprint(i))
	}
	for name, c := range map[string]*collector{"services": services, "browsers": clients, "clients with an unusual group name": odd} {
		if got := c.waitFor(t, n); len(got) != n {
			t.Errorf("%s: %d statuses, want %d", name, len(got), n)
		}
	}
}
