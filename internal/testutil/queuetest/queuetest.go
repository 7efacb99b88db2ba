// Package queuetest starts an application's own JetStream, for the tests of broadcaster.ConsumeJobs.
package queuetest

import (
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Name is that of the stream, its subject and its consumer.
const Name = "jobs"

// StartServer connects to a new nats-server, which stops at the end of the test.
func StartServer(t *testing.T) jetstream.JetStream {
	t.Helper()
	s, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: t.TempDir(), NoSigs: true, NoLog: true})
	testkit.Must(t, err)
	s.Start()
	t.Cleanup(s.Shutdown)
	if !s.ReadyForConnections(testkit.WaitLimit) {
		t.Fatal("the queue's server has not started")
	}
	nc, err := nats.Connect(s.ClientURL(), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	return js
}

// Queue is a work queue on a server of its own.
type Queue struct {
	JetStream jetstream.JetStream
	t         *testing.T
}

// Start creates a queue, whose consumer has the settings.
func Start(t *testing.T, settings jetstream.ConsumerConfig) Queue {
	t.Helper()
	js := StartServer(t)
	stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: Name, Retention: jetstream.WorkQueuePolicy, Storage: jetstream.MemoryStorage})
	testkit.Must(t, err)
	settings.Durable = Name
	_, err = stream.CreateConsumer(t.Context(), settings)
	testkit.Must(t, err)
	return Queue{js, t}
}

// Enqueue publishes a message whose data is the id.
func (q Queue) Enqueue(id string) {
	_, err := q.JetStream.Publish(q.t.Context(), Name, []byte(id))
	testkit.Must(q.t, err)
}

// Consumer returns a new handle, with the current state as its CachedInfo.
func (q Queue) Consumer() jetstream.Consumer {
	consumer, err := q.JetStream.Consumer(q.t.Context(), Name, Name)
	testkit.Must(q.t, err)
	return consumer
}

// SetMaxDeliver changes the consumer's limit.
func (q Queue) SetMaxDeliver(limit int) {
	settings := q.Consumer().CachedInfo().Config
	settings.MaxDeliver = limit
	_, err := q.JetStream.UpdateConsumer(q.t.Context(), Name, settings)
	testkit.Must(q.t, err)
}

// Redeliveries counts the deliveries after each message's first.
func (q Queue) Redeliveries() int {
	delivered := q.Consumer().CachedInfo().Delivered
	return int(delivered.Consumer - delivered.Stream)
}

// Unfinished counts the messages that are neither acknowledged nor terminated.
func (q Queue) Unfinished() int {
	stream, err := q.JetStream.Stream(q.t.Context(), Name)
	testkit.Must(q.t, err)
	return int(stream.CachedInfo().State.Msgs)
}
