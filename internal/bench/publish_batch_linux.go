package bench

import (
	"cmp"
	"context"
	"fmt"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
)

// httpBatchPublisher is batchPublisher for Statuswire.
type httpBatchPublisher struct {
	*httpPublisher
	items []byte
	count int
}

func (s *httpBatchPublisher) publish(number int, payload []byte) error {
	s.items = fmt.Appendf(s.items, `,{"conversation":%q,"status":%s}`, conversationOf(number%s.subjects), payload)
	s.count++
	if s.count < min(ingest.MaxBurst, s.subjects) { // a batch has no order, so no subject appears twice
		return nil
	}
	return s.send(context.Background())
}

func (s *httpBatchPublisher) beforeWait(ctx context.Context) error {
	if s.pool.hasPending() {
		return nil
	}
	return s.send(ctx)
}

func (s *httpBatchPublisher) send(ctx context.Context) error {
	if err := s.pool.flush(ctx); err != nil || s.count == 0 {
		return err
	}
	body := fmt.Appendf(nil, "[%s]", s.items[1:])
	s.items = s.items[:0]
	s.count = 0
	return s.pool.post("/v1/statuses", s.credentials, body)
}

func (s *httpBatchPublisher) flush(ctx context.Context) error {
	return cmp.Or(s.send(ctx), s.pool.flush(ctx))
}
