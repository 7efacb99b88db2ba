package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
)

// stallTimeout is how long a publish waits while too many statuses are unacknowledged.
const stallTimeout = 10 * time.Second

// asyncPublisher publishes to JetStream without waiting for each acknowledgement.
type asyncPublisher struct {
	js      jetstream.JetStream
	failure loadtest.FirstError
}

func newAsyncPublisher(nc *nats.Conn, maxPending int) (p *asyncPublisher, err error) {
	p = &asyncPublisher{}
	p.js, err = jetstream.New(nc, jetstream.WithPublishAsyncMaxPending(maxPending),
		jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, m *nats.Msg, err error) {
			p.failure.Record(fmt.Errorf("a status on %s was not acknowledged: %w", m.Subject, err))
		}))
	return p, err
}

func (p *asyncPublisher) publishOn(subject string, payload []byte) error {
	_, err := p.js.PublishAsync(subject, payload, jetstream.WithStallWait(stallTimeout))
	return err
}

// flush waits for all acknowledgements and returns the first failure.
func (p *asyncPublisher) flush(ctx context.Context) error {
	select {
	case <-p.js.PublishAsyncComplete():
		return p.failure.Err()
	case <-ctx.Done():
		return fmt.Errorf("%d statuses were not acknowledged: %w", p.js.PublishAsyncPending(), ctx.Err())
	}
}
