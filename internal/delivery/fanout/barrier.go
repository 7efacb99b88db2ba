package fanout

import (
	"context"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
)

// barrier returns when all that had come from the stream for the topic before the
// call was handed over.
func (s *feedSet) barrier(ctx context.Context, f *feed) error {
	// The server has one queue for what it sends to us: behind the answer to the
	// PING nothing is under way any more.
	ctx, cancel := context.WithTimeout(ctx, s.opts.ReplayTimeout) // a flush wants a deadline
	defer cancel()
	if err := s.nc.FlushWithContext(ctx); err != nil {
		return err
	}
	done := make(chan struct{})
	mark := &topic.Message{} // from the server, every message has a subject
	s.marks.Store(mark, waiterOf{f, done})
	defer s.marks.Delete(mark)
	select {
	case f.shard <- arrival{f, mark}:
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
type waiterOf struct {
	topic *feed
	done  chan struct{}
}

// passMark tells who waits for the mark that it has come through the shard: now, or
// when the topic is mended.
func (s *feedSet) passMark(mark *topic.Message) {
	v, ok := s.marks.LoadAndDelete(mark)
	if !ok {
		return // nobody waits for it any more
	}
	w := v.(waiterOf)
	w.topic.Mark(w.done)
}
