package intake

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Barrier waits until every NATS message that the server has routed to the Service so far is
// forwarded, rejected or passed to Senders.HoldFrom.
func (s *Service) Barrier(ctx context.Context) error {
	if err := natsconn.AwaitHandlers(ctx, s.opts.Submissions, flushTimeout); err != nil {
		return err
	}
	for _, w := range s.workers {
		if err := w.awaitQueue(ctx); err != nil {
			return err
		}
	}
	return nil
}

// awaitQueue waits until the submissions that are queued now are processed or parked.
func (w *worker) awaitQueue(ctx context.Context) error {
	for enqueued := w.enqueued.Load(); w.processed.Load() < enqueued; {
		if !pause.For(ctx.Done(), time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}
