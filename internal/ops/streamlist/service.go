// Package streamlist answers operators' requests about streams that JetStream cannot answer from one
// account. nats.conf maps them, in the account OPS, to these subjects:
//
//	streams.NAMES, streams.LIST    the streams of both accounts (list.go)
//	streams.<stream>.<verb>.…      a stream whose contents are internal (closed.go)
//	streams.denied.…               any request of a key without the JetStream API
//
// The lists also find STATUS by the subjects under which it stores, so that
// `nats sub 'status.c1.*' --last` works.
package streamlist

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/status"
)

const (
	subjectRoot = "streams."
	apiRoot     = "$JS.API.STREAM."
	queueGroup  = "streamlist"

	// timeout is longer than a cluster waits for a stream without a leader, and shorter than the
	// nats CLI waits for the reply.
	timeout = 4500 * time.Millisecond
	// maxRequests may be in progress. More are rejected.
	maxRequests = 64
)

// Service is safe for concurrent use. It cannot be restarted after Stop.
type Service struct {
	statuses, state *nats.Conn
	slots           chan struct{}
	tasks           lifecycle.Group
	sub             *nats.Subscription
}

// New returns a Service that is not yet started. The connections are those of the consumers
// components in the accounts STATUS and STATE.
func New(statuses, state *nats.Conn) *Service {
	return &Service{statuses: statuses, state: state, slots: make(chan struct{}, maxRequests)}
}

// Start returns once the service is accepting requests.
func (s *Service) Start(ctx context.Context) (err error) {
	if s.sub, err = s.statuses.QueueSubscribe(subjectRoot+">", queueGroup, s.receive); err == nil {
		err = natsconn.Flush(ctx, s.statuses, timeout)
	}
	if err != nil {
		return fmt.Errorf("streamlist: %w", err)
	}
	return nil
}

// Stop abandons the requests in progress.
func (s *Service) Stop(context.Context) error {
	defer s.tasks.Stop()
	return natsconn.Unsubscribe(s.sub)
}

func (s *Service) receive(m *nats.Msg) {
	isFromContext := strings.HasPrefix(m.Reply, keys.ServiceInbox+".")
	if !isFromContext && !status.CanReply(m.Reply, status.ReplyImport) {
		return
	}
	select {
	case s.slots <- struct{}{}:
	default:
		_ = m.Respond(status.ErrOverloaded.Withf("too many requests for the list of streams: try again").Response())
		return
	}
	s.tasks.Go(func() {
		defer func() { <-s.slots }()
		ctx, cancel := context.WithTimeout(s.tasks.Context(), timeout)
		defer cancel()
		request := strings.TrimPrefix(m.Subject, subjectRoot)
		reply, err := s.handle(ctx, request, m.Data)
		if refusal, ok := errors.AsType[*status.Error](err); ok {
			reply = refusal.Response()
		} else if err != nil {
			reply = status.ErrUnavailable.Withf("the streams cannot be listed at the moment: %v", err).Response()
		}
		_ = m.Respond(reply) // if this fails, the requester times out
	})
}

// handle takes the subject without subjectRoot.
func (s *Service) handle(ctx context.Context, request string, body []byte) ([]byte, error) {
	first, rest, _ := strings.Cut(request, ".")
	switch {
	case first == deniedToken:
		return nil, errNoAPI
	case request == "NAMES" || request == "LIST":
		return s.list(ctx, request, body)
	}
	return s.describe(ctx, first, rest, body)
}
