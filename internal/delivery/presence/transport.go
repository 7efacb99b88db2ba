package presence

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/natsconn"
)

// natsTransport implements transport with core NATS.
type natsTransport struct{ nc *nats.Conn }

const (
	// queueLength is the number of node messages that may be queued. The NATS client drops
	// further ones, and the next heartbeat reveals the loss.
	queueLength = 4096
	// flushTimeout limits the wait for the server.
	flushTimeout = 5 * time.Second
)

func (t natsTransport) subscribe(subject string) (<-chan *nats.Msg, func() error, error) {
	in := make(chan *nats.Msg, queueLength)
	sub, err := t.nc.ChanSubscribe(subject, in)
	if err != nil {
		return nil, nil, err
	}
	return in, func() error {
		if t.nc.IsClosed() {
			return nil
		}
		return sub.Unsubscribe()
	}, nil
}

func (t natsTransport) publish(m *nats.Msg) error { return t.nc.PublishMsg(m) }

func (t natsTransport) flush(ctx context.Context) error {
	return natsconn.Flush(ctx, t.nc, flushTimeout)
}
