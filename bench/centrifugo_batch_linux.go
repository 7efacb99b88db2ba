package bench

import (
	"context"
	"fmt"
)

// batchRate is the rate from which Centrifugo is given batches. One request per status would
// measure its HTTP server, while a NATS client shares a write among statuses too.
const batchRate = 5000

// maxBatch is the size of a batch at which the publisher waits for the previous one.
const maxBatch = 500

// batchedCentrifugo publishes with the batch API. One request is in flight, which keeps the
// order, and the statuses that are due meanwhile form the next.
type batchedCentrifugo struct {
	*centrifugoTarget
	commands []byte
	count    int
}

func (s *batchedCentrifugo) publish(number int, payload []byte) error {
	if s.count++; s.count > 1 {
		s.commands = append(s.commands, ',')
	}
	s.commands = fmt.Appendf(s.commands, `{"publish":{"channel":%q,"data":%s}}`, conversationOf(number%s.subjects), payload)
	if s.count < maxBatch && (s.redis == "" || s.count < s.subjects) {
		return nil
	}
	return s.send(context.Background())
}

// pausing implements batcher.
func (s *batchedCentrifugo) beforeWait(ctx context.Context) error {
	if len(s.idle) < s.conns {
		return nil
	}
	return s.send(ctx)
}

func (s *batchedCentrifugo) send(ctx context.Context) error {
	if err := s.requestPool.flush(ctx); err != nil || s.count == 0 {
		return err
	}
	// Redis gets a batch pipelined only if it is parallel. Then no channel is in it twice.
	body := fmt.Appendf(nil, `{"parallel":%t,"commands":[%s]}`, s.redis != "", s.commands)
	s.commands, s.count = s.commands[:0], 0
	return s.post("/api/batch", "X-API-Key: "+s.key, body)
}

func (s *batchedCentrifugo) flush(ctx context.Context) error {
	if err := s.send(ctx); err != nil {
		return err
	}
	return s.requestPool.flush(ctx)
}
