package fanout_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
)

// counter is a receiver that only counts bytes.
type counter struct{ n int }

func (c *counter) Deliver(m *fanout.Message, s *fanout.Subscription) {
	c.n += len(m.Encoded(s.SID, 0, func(_ []byte, m *fanout.Message, _ string, _ uint8) []byte { return m.Data }))
}

func (c *counter) Ended(*fanout.Subscription, string) {}
func (c *counter) Deleted(uint64)                     {}

// BenchmarkDeliver measures the delivery of one status to 1000 receivers with a few distinct
// sids, including the sequence check, the member list and the shared frame. "floor" is the
// baseline of the Deliver calls alone.
func BenchmarkDeliver(b *testing.B) {
	const receivers, sids = 1000, 4
	payload := []byte(`{"category":"engine","text":"Processing the query","timestamp":"2024-01-19T12:00:00Z"}`)

	b.Run("floor", func(b *testing.B) {
		var all []fanout.Receiver
		var subs []*fanout.Subscription
		for i := range receivers {
			all = append(all, &counter{})
			subs = append(subs, &fanout.Subscription{SID: strconv.Itoa(i % sids)})
		}
		b.ReportAllocs()
		for b.Loop() {
			m := &fanout.Message{Data: payload}
			for i, r := range all {
				r.Deliver(m, subs[i])
			}
		}
		reportPerDelivery(b, receivers)
	})
	b.Run("topic", func(b *testing.B) {
		r := newFixture(b, fanout.Options{})
		var counters []*counter
		for i := range receivers {
			c := &counter{}
			counters = append(counters, c)
			s, err := r.fanout.Subscribe(b.Context(), "status.c1.engine", "", strconv.Itoa(i%sids), c)
			if err != nil {
				b.Fatal(err)
			}
			defer r.fanout.Unsubscribe(s)
		}
		sent := 0
		b.ReportAllocs()
		for b.Loop() {
			sent++
			m := nats.NewMsg("status.c1.engine")
			m.Data = payload
			m.Header["Nats-Sequence"] = []string{strconv.Itoa(sent)}
			m.Header["Nats-Last-Sequence"] = []string{strconv.Itoa(sent - 1)}
			r.inject(m)
		}
		reportPerDelivery(b, receivers)
		for i, c := range counters {
			if c.n != sent*len(payload) {
				b.Fatal(fmt.Errorf("receiver %d has %d bytes of %d messages", i, c.n, sent))
			}
		}
	})
}

// batchCounter is a counter that accepts batches.
type batchCounter struct{ counter }

func (c *batchCounter) DeliverBatch(r *fanout.Batch, s *fanout.Subscription) {
	c.n += len(r.Encoded(s.SID, 0, func(dst []byte, m *fanout.Message, _ string, _ uint8) []byte { return append(dst, m.Data...) }))
}

// BenchmarkResumeFromCache measures a subscription that resumes with ten statuses from the
// replay cache.
func BenchmarkResumeFromCache(b *testing.B) {
	r := newFixture(b, keepIdleOptions())
	pos := r.openIdleTopic("status.c1.engine")
	const missed = 10
	for range missed {
		r.store("c1", "engine", "Processing the query")
	}
	r.waitTopicCurrent("status.c1.engine")
	c := &batchCounter{}
	b.ReportAllocs()
	for b.Loop() {
		s, err := r.fanout.SubscribeAfter(b.Context(), "status.c1.engine", "1", c, pos)
		if err != nil {
			b.Fatal(err)
		}
		r.fanout.Unsubscribe(s)
	}
	if got := r.fanout.Stats(); got.Hits == 0 || got.Misses > 0 {
		b.Fatalf("not served from the cache: %+v", got)
	}
}

func reportPerDelivery(b *testing.B, receivers int) {
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(receivers), "ns/delivery")
}
