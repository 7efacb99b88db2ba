package bench

import (
	"context"
	"fmt"
	"time"
)

// crowdCentrifugo is Centrifugo with a crowd. Each status is one request to its HTTP API.
type crowdCentrifugo struct {
	*centrifugoServer
	*requestPool
	subjects int
}

func startCentrifugo(opts Options, dir string) (*crowdCentrifugo, error) {
	s := &crowdCentrifugo{centrifugoServer: newCentrifugo(opts.Centrifugo, dir), requestPool: newRequestPool(), subjects: opts.Row.Subjects}
	s.sealed = opts.TLS
	if opts.variant == CentrifugoRedis {
		s.redis = opts.Redis
	}
	if err := s.launch(opts.Log); err != nil {
		return nil, err
	}
	if err := s.dial(s.address); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *crowdCentrifugo) order(row Row) (crowdOrder, error) {
	tokens, err := tokensOf([]byte(s.secret), crowdUsers(row))
	return crowdOrder{Server: Centrifugo, Address: s.address, Row: row, Tokens: tokens}, err
}

func (s *crowdCentrifugo) open(ctx context.Context, row Row, begun time.Time) (*crowd, error) {
	order, err := s.order(row)
	if err != nil {
		return nil, err
	}
	return order.open(ctx, begun)
}

func (s *crowdCentrifugo) publish(number int, payload []byte) error {
	return s.post("/api/publish", "X-API-Key: "+s.key, fmt.Appendf(nil, `{"channel":%q,"data":%s}`, conversationOf(number%s.subjects), payload))
}

func (s *crowdCentrifugo) close() {
	s.centrifugoServer.close() // fails the pending requests
	s.hangUp()
}
