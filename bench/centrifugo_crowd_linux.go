package bench

import (
	"context"
	"fmt"
	"time"
)

// crowdCentrifugo is Centrifugo with a crowd. Each status is one request to its HTTP API.
type centrifugoTarget struct {
	*centrifugoServer
	*requestPool
	subjects int
}

func startCentrifugo(opts Options, dir string) (*centrifugoTarget, error) {
	s := &centrifugoTarget{centrifugoServer: newCentrifugo(opts.Centrifugo, dir), requestPool: newRequestPool(), subjects: opts.Row.Subjects}
	s.useTLS = opts.TLS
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

func (s *centrifugoTarget) socketSpec(row Row) (socketSpec, error) {
	tokens, err := tokensOf([]byte(s.secret), socketUsers(row))
	return socketSpec{Server: Centrifugo, Address: s.address, Row: row, Tokens: tokens}, err
}

func (s *centrifugoTarget) open(ctx context.Context, row Row, begun time.Time) (*socketSet, error) {
	order, err := s.socketSpec(row)
	if err != nil {
		return nil, err
	}
	return order.open(ctx, begun)
}

func (s *centrifugoTarget) publish(number int, payload []byte) error {
	return s.post("/api/publish", "X-API-Key: "+s.key, fmt.Appendf(nil, `{"channel":%q,"data":%s}`, conversationOf(number%s.subjects), payload))
}

func (s *centrifugoTarget) close() {
	s.centrifugoServer.close() // fails the pending requests
	s.closeConns()
}
