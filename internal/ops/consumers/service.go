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
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/status"
)

// queueGroup shares the requests among the servers of a cluster.
const queueGroup = "consumers"

// Limits of the request queue. Further requests are dropped and time out.
const (
	pendingRequests = 4096
	pendingBytes    = 4 << 20
)

// Service handles requests on consumer.*.<stream>.> for one stream, one at a time. It cannot be
// restarted after Stop. It is safe for concurrent use.
type Service struct {
	nc     *nats.Conn
	stream string
	opts   Options

	tasks lifecycle.Group // the subscription, until it has answered its last request

	mu  sync.Mutex // guards sub
	sub *nats.Subscription
}

// New returns a Service that is not yet started. nc must be the consumers component's
// connection to the stream's account.
func New(nc *nats.Conn, stream string, opts Options) (*Service, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	return &Service{nc: nc, stream: stream, opts: options.Fill(opts, DefaultOptions())}, nil
}

// Start returns once the service is accepting requests.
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
		err = natsconn.Flush(ctx, s.nc, s.opts.Timeout)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("consumers: %w", err), sub.Unsubscribe())
	}
	return nil
}

// Stop stops accepting requests, and waits until the current one completes or ctx ends. It may
// be called twice, or without Start.
func (s *Service) Stop(ctx context.Context) error {
	s.mu.Lock()
	s.tasks.Close()
	sub := s.sub
	s.sub = nil
	s.mu.Unlock()
	if err := errors.Join(natsconn.Unsubscribe(sub), s.tasks.Drain(ctx)); err != nil {
		return fmt.Errorf("consumers: %w", err)
	}
	return nil
}

func (s *Service) handleMessage(m *nats.Msg) {
	// The requester is in another account, so the server must have generated the reply subject.
	// Only an acknowledgement may have none.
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
	if s.opts.IsBucket {
		return s.handleBucket(ctx, m)
	}
	if request, ok := strings.CutPrefix(m.Subject, viewerRoot+s.stream+"."); ok {
		return s.handleViewer(ctx, request, m)
	}
	r, tail, err := s.parseCreate(strings.TrimPrefix(m.Subject, subjectRoot+s.stream+"."), m.Data)
	if err != nil {
		return nil, err
	}
	return s.create(ctx, tail, r, r.Action == "update")
}

// parseCreate parses a request to create a consumer, and returns the suffix of the subject to
// forward it to.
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

// toStatusError converts err for the reply. Errors that the client cannot fix are logged and
// reported as temporary.
func (s *Service) toStatusError(err error) *status.Error {
	if statusErr, ok := errors.AsType[*status.Error](err); ok {
		return statusErr
	}
	s.opts.Logger.Warn("consumers: cannot create a consumer", "stream", s.stream, "error", err)
	return status.ErrUnavailable.Withf("cannot create a consumer of %s at the moment: try again", s.stream)
}

// create forwards the request to JetStream and returns its reply unchanged. tail is
// <consumer>[.<filter>].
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

// checkLimit rejects a new consumer if the stream already has MaxConsumers.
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

// lookUp returns the configuration of the consumer named by the first token of tail, or nil if
// it does not exist.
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

// count returns the number of consumers on the stream.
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
