package fanout_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// decliningCollector is a collector that declines the messages of one subject.
type decliningCollector struct {
	*collector
	declinedSubject string
}

func (f decliningCollector) Deliver(m *fanout.Message, s *fanout.Subscription) {
	if m.Subject == f.declinedSubject {
		m.Decline()
	}
	f.collector.Deliver(m, s)
}

func (f decliningCollector) DeliverBatch(r *fanout.Batch, s *fanout.Subscription) {
	for _, m := range r.Messages {
		f.Deliver(m, s)
	}
}

func newToolDecliner() decliningCollector {
	return decliningCollector{newCollector(), "status.c1.tool"}
}

func TestDeclinedMessageIsNotCounted(t *testing.T) {
	t.Parallel()
	const count = 10
	var tools atomic.Int64
	r := newFixture(t, fanout.Options{Shards: 1, OnDelivered: func(m *fanout.Message, receivers int) {
		if m.Subject == "status.c1.tool" {
			tools.Add(int64(receivers))
		}
	}})
	batches, one, two, all := newBatchCollector(), newToolDecliner(), newToolDecliner(), newCollector()
	if _, err := r.fanout.Subscribe(t.Context(), "status.c1.*", "", "1", batches); err != nil {
		t.Fatal(err)
	}
	r.subscribe("status.c1.*", "", one)
	r.subscribe("status.c1.*", "", two)
	r.subscribe("status.c1.*", "", all)
	r.store("c1", "engine", "first")
	<-batches.blocked // the following statuses arrive as a batch
	for i := range count {
		r.store("c1", "engine", fmt.Sprint(i))
		r.store("c1", "tool", fmt.Sprint(i))
	}
	close(batches.release)
	for _, c := range []*collector{batches.collector, one.collector, two.collector, all} {
		c.waitFor(t, 2*count+1)
	}
	testkit.Eventually(t, "the count", func() bool {
		return r.fanout.Stats().Delivered == (count+1)*4+count*2 && tools.Load() == count*2
	})
}

func TestMessageDeclinedDuringCatchUpIsNotCounted(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	one, two, all := newToolDecliner(), newToolDecliner(), newCollector()
	r.subscribe("status.c1.*", "", one)
	r.subscribe("status.c1.*", "", two)
	r.subscribe("status.c1.*", "", all)
	r.dropLive("status.c1.*", func() { r.store("c1", "engine", "unheard") })
	resumed := newToolDecliner()
	s := r.subscribeAfter("status.c1.*", resumed, streampos.Position{})
	resumed.waitFor(t, 1)
	r.waitDelivered(s) // not live yet, because the topic lacks the first status
	before := r.fanout.Stats().Delivered
	r.store("c1", "tool", "declined by three of four")
	for _, c := range []*collector{one.collector, two.collector, all, resumed.collector} {
		c.wait(t, "the second status", func(c *collector) bool { return len(c.seqs) > 0 && c.seqs[len(c.seqs)-1] == 2 })
	}
	testkit.Eventually(t, "the count", func() bool { return r.fanout.Stats().Delivered == before+1 })
}

func TestMessageDeclinedInQueueGroupIsNotCounted(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	c := newToolDecliner()
	r.subscribe("status.c1.*", "q", c)
	r.store("c1", "tool", "declined")
	r.store("c1", "engine", "taken")
	c.waitFor(t, 2)
	testkit.Eventually(t, "the count", func() bool { return r.fanout.Stats().Delivered == 1 })
}
