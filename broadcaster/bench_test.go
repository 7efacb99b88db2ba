package broadcaster_test

import (
	"testing"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// BenchmarkPublisher compares waiting for each acknowledgement with publishing batches of 1000.
func BenchmarkPublisher(b *testing.B) {
	h := newFixture(b)
	p, err := broadcaster.NewPublisher(h.service(b), broadcaster.PublisherOptions{})
	testkit.Must(b, err)
	m := status.Message{Category: "engine", Text: "Processing query…"}
	b.Run("one by one", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			_, err := p.Publish(b.Context(), "c1", m)
			testkit.Must(b, err)
		}
	})
	b.Run("batches of 1000", func(b *testing.B) {
		batch := make([]broadcaster.Outgoing, 1000)
		for i := range batch {
			batch[i] = broadcaster.Outgoing{Conversation: "c1", Message: m}
		}
		b.ReportAllocs()
		for b.Loop() {
			_, err := p.PublishBatch(b.Context(), batch)
			testkit.Must(b, err)
		}
		b.ReportMetric(float64(b.N*len(batch))/b.Elapsed().Seconds(), "statuses/s")
	})
}
