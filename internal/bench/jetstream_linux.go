package bench

import (
	"context"
	"os"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// jetStreamServer is a plain nats-server with a file stream that republishes to its own WebSocket
// clients. It has no login, validation or retention.
type jetStreamServer struct {
	*asyncPublisher
	child        *process
	address, url string
	subjects     int
}

func (e *env) startJetStream(ctx context.Context, opts Options) (server, error) {
	dir, err := os.MkdirTemp(e.dir, JetStream)
	if err != nil {
		return nil, err
	}
	s := &jetStreamServer{subjects: opts.Row.Subjects}
	if s.child, s.address, s.url, err = e.startServerProcess(opts.Self, JetStream, dir); err != nil {
		return nil, err
	}
	nc, _, err := s.connectPublisher()
	if err != nil {
		return nil, err
	}
	e.onStop(nc.Close)
	if s.asyncPublisher, err = newAsyncPublisher(nc, maxUnacknowledged); err != nil {
		return nil, err
	}
	_, err = s.js.CreateStream(ctx, jetstream.StreamConfig{
		Name: "STATUS", Subjects: []string{"ingest.>"}, Storage: jetstream.FileStorage,
		RePublish: &jetstream.RePublish{Source: "ingest.>", Destination: "status.>"},
	})
	return s, err
}

func (s *jetStreamServer) process() *process { return s.child }

func (s *jetStreamServer) socketSpec(row Row) (socketSpec, error) {
	return socketSpec{Server: JetStream, Address: s.address, Row: row}, nil
}

func (s *jetStreamServer) connectPublisher() (*nats.Conn, string, error) {
	nc, err := nats.Connect(s.url)
	return nc, "ingest", err
}

func (s *jetStreamServer) publish(number int, payload []byte) error {
	return s.publishOn("ingest."+conversationOf(number%s.subjects)+".engine", payload)
}
