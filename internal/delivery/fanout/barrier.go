package fanout

import (
	"context"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
)

// barrier waits until every message that the stream had republished for the topic before the
// call has been delivered.
func (s *upstreamSet) barrier(ctx context.Context, f *upstream) error {
	// The server sends in order on one connection, so all earlier messages have arrived once
	// the PONG has.
	ctx, cancel := context.WithTimeout(ctx, s.opts.ReplayTimeout) // FlushWithContext requires a deadline
	defer cancel()
	if err := s.nc.FlushWithContext(ctx); err != nil {
		return err
	}
	done := make(chan struct{})
	marker := &topic.Message{} // real messages always have a subject
	s.barriers.Store(marker, barrierWaiter{f, done})
	defer s.barriers.Delete(marker)
	select {
	case f.shard <- shardItem{f, marker}:
	case <-ctx.Done():
		return ctx.Err()
	case <-s.shared.Context.Done():
		return ErrStopped
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-s.shared.Context.Done():
		return ErrStopped
	}
}

// barrierWaiter is a caller that waits for a barrier marker.
type barrierWaiter struct {
	upstream *upstream
	done     chan struct{}
}

// releaseBarrier handles a marker that has passed through the shard. It wakes the waiter
// immediately, or after the topic's gap recovery has finished.
func (s *upstreamSet) releaseBarrier(marker *topic.Message) {
	v, ok := s.barriers.LoadAndDelete(marker)
	if !ok {
		return // the waiter has given up
	}
	w := v.(barrierWaiter)
	w.upstream.NotifyWhenDrained(w.done)
}
