package fanout

import (
	"context"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
)

// barrier returns when all that had come from the stream for the topic before the
// call was handed over.
func (s *upstreamSet) barrier(ctx context.Context, f *upstream) error {
	// The server has one queue for what it sends to us: behind the answer to the
	// PING nothing is under way any more.
	ctx, cancel := context.WithTimeout(ctx, s.opts.ReplayTimeout) // a flush wants a deadline
	defer cancel()
	if err := s.nc.FlushWithContext(ctx); err != nil {
		return err
	}
	done := make(chan struct{})
	marker := &topic.Message{} // from the server, every message has a subject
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

// waiterOf is who waits for a mark.
type barrierWaiter struct {
	upstream *upstream
	done     chan struct{}
}

// passMark tells who waits for the mark that it has come through the shard: now, or
// when the topic is mended.
func (s *upstreamSet) releaseBarrier(marker *topic.Message) {
	v, ok := s.barriers.LoadAndDelete(marker)
	if !ok {
		return // nobody waits for it any more
	}
	w := v.(barrierWaiter)
	w.upstream.NotifyWhenDrained(w.done)
}
