package broadcaster

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
)

// Barrier waits until every NATS message that the server has routed to the Broadcaster so far is
// forwarded, rejected or passed to Options.Hold.
func (b *Broadcaster) Barrier(ctx context.Context) error {
	if err := natsconn.Flush(ctx, b.opts.Submissions, flushTimeout); err != nil {
		return err
	}
	if !inproc.Tapped(b.opts.Submissions) { // nats.go has a queue of its own
		received := make(chan struct{})
		if err := b.opts.Submissions.Barrier(func() { close(received) }); err != nil {
			return err
		}
		select {
		case <-received:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for _, w := range b.workers {
		for enqueued := w.enqueued.Load(); w.processed.Load() < enqueued; {
			if !pause.For(ctx.Done(), time.Millisecond) {
				return ctx.Err()
			}
		}
	}
	return nil
}
