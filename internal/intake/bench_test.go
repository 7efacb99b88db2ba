package intake_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const benchPayload = `{"text":"Processing query… step 3 of 12","metadata":{"step":3,"total_steps":12,"tool":"search"}}`

// BenchmarkIntake measures the round trip of a status over TCP into the stream and of its
// acknowledgement, with 1000 in flight. The server, the Service and the publisher share the
// process. "floor" is the baseline: it publishes directly to the stream.
func BenchmarkIntake(b *testing.B) {
	b.Run("floor", func(b *testing.B) {
		h := newFixture(b)
		nc, err := h.engine.Connect(natsconf.ComponentBroadcaster)
		testkit.Must(b, err)
		b.Cleanup(nc.Close)
		benchmarkAsyncPublish(b, nc, "ingest")
	})
	for _, workers := range []int{1, 4} {
		b.Run(fmt.Sprintf("%d workers", workers), func(b *testing.B) {
			h := newFixtureWithOptions(b, intake.Options{Workers: workers})
			benchmarkAsyncPublish(b, h.service(b), "status")
		})
	}
}

func benchmarkAsyncPublish(b *testing.B, nc *nats.Conn, root string) {
	js, err := jetstream.New(nc, jetstream.WithPublishAsyncMaxPending(1000))
	testkit.Must(b, err)
	subjects := [8]string{}
	for i := range subjects {
		subjects[i] = fmt.Sprintf("%s.c%d.%s", root, 1+i%2, status.DefaultCategories()[i/2])
	}
	b.SetBytes(int64(len(benchPayload)))
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		_, err = js.PublishAsync(subjects[i%len(subjects)], []byte(benchPayload), jetstream.WithStallWait(10*time.Second))
		testkit.Must(b, err)
	}
	<-js.PublishAsyncComplete()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "statuses/s")
}
