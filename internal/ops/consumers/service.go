package consumers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/status"
)

// queueGroup shares the requests among the servers of a cluster.
const queueGroup = "consumers"

// What may wait; more is dropped and who asks times out.
const (
	pendingRequests = 4096
	pendingBytes    = 4 << 20
)

// Service answers consumer.*.<stream>.> for one stream, one request after the
// other. New makes it, Start and Stop are its one life. Safe for concurrent use.
type Service struct {
	nc     *nats.Conn
	stream string
	opts   Options

	tasks lifecycle.Group // the subscription, until it has answered its last request

	mu  sync.Mutex // guards sub
	sub *nats.Subscription
}

// New returns a Service on a connection of the engine's PartConsumers or
// PartStateConsumers, whichever is in the stream's account. It starts nothing.
func New(nc *nats.Conn, stream string, opts Options) (*Service, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	return &Service{nc: nc, stream: stream, opts: options.Fill(opts, DefaultOptions())}, nil
}

// Start returns when requests are answered.
func (s *Service) Start(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.tasks.Start() {
		return ErrStarted
	}
	sub, err := s.nc.QueueSubscribe("consumer.*."+s.stream+".>", queueGroup, s.handleMessage)
	if err != nil {
		return fmt.Errorf("consumers: %w", err)
	}
	s.tasks.Enter() // succeeds: Stop closes the group under mu
	sub.SetClosedHandler(func(string) { s.tasks.Leave() })
	s.sub = sub
	err = sub.SetPendingLimits(pendingRequests, pendingBytes)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, s.opts.Timeout)
		defer cancel()
		err = s.nc.FlushWithContext(ctx)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("consumers: %w", err), sub.Unsubscribe())
	}
	return nil
}

// Stop takes no more requests, and returns when the one under way is answered or
// given up. Stopping twice or without Start is fine.
func (s *Service) Stop(ctx context.Context) error {
	s.mu.Lock()
	s.tasks.Close()
	sub := s.sub
	s.sub = nil
	s.mu.Unlock()
	if sub == nil {
		return nil
	}
	err := sub.Unsubscribe()
	if errors.Is(err, nats.ErrConnectionClosed) || errors.Is(err, nats.ErrBadSubscription) {
		err = nil
	}
	if err = errors.Join(err, s.tasks.Drain(ctx)); err != nil {
		return fmt.Errorf("consumers: %w", err)
	}
	return nil
}

func (s *Service) handleMessage(m *nats.Msg) {
	// The requester is in another account, so the server has made the reply subject. Only
	// an acknowledgement needs none.
	isAck := strings.HasPrefix(m.Subject, viewerRoot+s.stream+".ack.")
	if !status.CanReply(m.Reply, status.ReplyImport) && (m.Reply != "" || !isAck) {
		return
	}
	ctx, cancel := context.WithTimeout(s.tasks.Context(), s.opts.Timeout)
	defer cancel()
	reply, err := s.handle(ctx, m)
	if err != nil {
		reply = s.toStatusError(err).Response()
	}
	if m.Reply == "" {
		return
	}
	if err := s.nc.Publish(m.Reply, reply); err != nil {
		s.opts.Logger.Warn("consumers: cannot send the reply", "stream", s.stream, "error", err)
	}
}

func (s *Service) handle(ctx context.Context, m *nats.Msg) ([]byte, error) {
	if request, ok := strings.CutPrefix(m.Subject, viewerRoot+s.stream+"."); ok {
		return s.handleViewer(ctx, request, m)
	}
	r, tail, err := s.parseCreate(strings.TrimPrefix(m.Subject, subjectRoot+s.stream+"."), m.Data)
	if err != nil {
		return nil, err
	}
	return s.create(ctx, tail, r, r.Action == "update")
}

// read parses a request to create a consumer, and returns the tail of the subject to send it to.
func (s *Service) parseCreate(tail string, data []byte) (request, string, error) {
	r, err := parse(s.stream, data)
	if err == nil {
		tail, err = r.resolveName(tail)
	}
	if err != nil {
		return r, "", status.ErrBadRequest.Withf("%v", err)
	}
	return r, tail, nil
}

// refusal is what the other side is told; what it cannot mend goes into the log.
func (s *Service) toStatusError(err error) *status.Error {
	var statusErr *status.Error
	if errors.As(err, &statusErr) {
		return statusErr
	}
	s.opts.Logger.Warn("consumers: cannot create a consumer", "stream", s.stream, "error", err)
	return status.ErrUnavailable.Withf("cannot create a consumer of %s at the moment: try again", s.stream)
}

// create asks JetStream and returns its answer, whatever that is. The tail of the subject
// is <consumer>[.<filter>].
func (s *Service) create(ctx context.Context, tail string, r request, exists bool) ([]byte, error) {
	if !exists {
		if err := s.checkLimit(ctx, tail); err != nil {
			return nil, err
		}
	}
	body, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	return s.callAPI(ctx, apiRoot+"CREATE."+s.stream+"."+tail, body)
}

// checkRoom refuses a new consumer if the stream has MaxConsumers.
func (s *Service) checkLimit(ctx context.Context, tail string) error {
	n, err := s.count(ctx)
	if err != nil || n < s.opts.MaxConsumers {
		return err
	}
	if existing, err := s.lookUp(ctx, tail); err != nil || existing != nil {
		return err
	}
	return status.ErrOverloaded.Withf("%s has %d consumers, at most %d are allowed: remove one, or wait for a temporary one to expire", s.stream, n, s.opts.MaxConsumers)
}

// consumerNotFound is JetStream's error code.
const consumerNotFound = 10014

// lookUp returns the configuration of the consumer that the tail starts with; nil if there is none.
func (s *Service) lookUp(ctx context.Context, tail string) (*config, error) {
	name, _, _ := strings.Cut(tail, ".")
	data, err := s.callAPI(ctx, apiRoot+"INFO."+s.stream+"."+name, nil)
	if err != nil {
		return nil, err
	}
	var info struct {
		Error  *status.Error `json:"error"`
		Config config        `json:"config"`
	}
	switch err := json.Unmarshal(data, &info); {
	case err != nil:
		return nil, err
	case info.Error == nil:
		return &info.Config, nil
	case info.Error.ErrCode == consumerNotFound:
		return nil, nil
	}
	return nil, fmt.Errorf("get consumer info: %s", info.Error.Error())
}

func (s *Service) callAPI(ctx context.Context, subject string, body []byte) ([]byte, error) {
	m, err := s.nc.RequestWithContext(ctx, subject, body)
	if err != nil {
		return nil, err
	}
	return m.Data, nil
}

// count is how many consumers the stream has.
func (s *Service) count(ctx context.Context) (int, error) {
	m, err := s.nc.RequestWithContext(ctx, "$JS.API.STREAM.INFO."+s.stream, nil)
	if err != nil {
		return 0, err
	}
	var info struct {
		Error *status.Error `json:"error"`
		State struct {
			Consumers int `json:"consumer_count"`
		} `json:"state"`
	}
	if err := json.Unmarshal(m.Data, &info); err != nil {
		return 0, err
	}
	if info.Error != nil {
		return 0, fmt.Errorf("get stream info: %s", info.Error.Error())
	}
	return info.State.Consumers, nil
}
