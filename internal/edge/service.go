package edge

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// Service is the NATS micro service "edge". It cannot be restarted after Stop. It is safe for
// concurrent use.
type Service struct {
	nc    *nats.Conn
	node  string
	deps  Deps
	opts  Options
	stats map[string]*endpointStats // by endpoint name; read-only after New

	queue         *fairqueue.Queue[status.UserID] // all operators count as one user
	replays       *replayScheduler
	flows         *flowRegistry
	byteAllowance *limit.Allowance[status.UserID] // history requests have a separate allowance

	tasks lifecycle.Group // unanswered requests and histories, including those that wait

	mu      sync.Mutex // guards the fields below
	service micro.Service
	flowSub *nats.Subscription
}

// endpoint is one subject that the service serves.
type endpoint struct {
	name, subject string
	receive       func(*endpointStats) micro.HandlerFunc
}

// endpoints returns two endpoints per verb: one for operators, which any node serves, and one
// for this node's gateway.
func (s *Service) endpoints() []endpoint {
	var list []endpoint
	verbs := map[string]func(*endpointStats) micro.HandlerFunc{
		status.EdgeJoin:     s.receive(s.handleJoin),
		status.EdgePresence: s.receive(s.handlePresence),
		status.EdgeHistory:  s.receiveHistory,
	}
	if s.deps.Runs != nil {
		verbs[status.EdgeRun] = s.receive(s.handleRun)
	}
	for verb, receive := range verbs {
		list = append(list,
			endpoint{verb, "edge.*." + verb, receive},
			endpoint{verb + "-as", "edge.*." + verb + ".*." + s.node, receive})
	}
	return list
}

// New creates a Service for the clients of the named node, without starting it. nc needs
// permission to subscribe to edge.*.*, edge.*.*.*.* and $SRV.>, and to reply.
func New(nc *nats.Conn, node string, deps Deps, opts Options) (*Service, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	if deps.Presence == nil {
		deps.Presence = emptyPresence{}
	}
	if deps.Known == nil {
		deps.Known = func(context.Context) (uint64, error) { return 0, nil }
	}
	if nc == nil || deps.Directory == nil || deps.History == nil {
		return nil, errors.New("edge: the connection, the directory and the history are required")
	}
	opts = opts.withDefaults()
	s := &Service{
		nc: nc, node: node, deps: deps, opts: opts,
		stats: map[string]*endpointStats{},
		queue: fairqueue.NewWithCrowds(fairqueue.Limits{
			Slots: opts.AtOnce, SlotsPerUser: opts.UserAtOnce,
			Requests: opts.AtOnce + opts.Waiting, RequestsPerUser: opts.UserAtOnce + opts.UserWaiting,
		}, credential.IsLink),
		byteAllowance: limit.NewAllowance[status.UserID](opts.byteRate(opts.UserSteadyBytesPerSecond)),
		replays:       newReplayScheduler(opts.History, limit.NewAllowance[status.UserID](opts.byteRate(opts.History.UserSteadyBytesPerSecond))),
		flows:         newFlowRegistry(node),
	}
	for _, e := range s.endpoints() {
		s.stats[e.name] = &endpointStats{}
	}
	return s, nil
}

// flushTimeout limits the wait for the server to confirm subscription changes.
const flushTimeout = 5 * time.Second

// Start returns once the service is serving requests. ctx applies only to startup.
func (s *Service) Start(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.tasks.Start() {
		return ErrStarted
	}
	service, err := micro.AddService(s.nc, micro.Config{
		Name:         "edge",
		Version:      s.opts.Version,
		Description:  "serves join, presence and history requests for conversations",
		Metadata:     map[string]string{"node": s.node}, // each node runs its own edge
		StatsHandler: func(e *micro.Endpoint) any { return s.stats[e.Name].snapshot() },
		ErrorHandler: func(_ micro.Service, err *micro.NATSError) {
			s.opts.Logger.Warn("edge: subscription error", "subject", err.Subject, "error", err.Description)
		},
	})
	if err != nil {
		return fmt.Errorf("edge: %w", err)
	}
	if err := s.subscribe(ctx, service); err != nil {
		s.tasks.Cancel()
		return errors.Join(fmt.Errorf("edge: %w", err), service.Stop(), s.unsubscribeFlows())
	}
	s.service = service
	return nil
}

// subscribe subscribes to the flow subjects and adds the endpoints.
func (s *Service) subscribe(ctx context.Context, service micro.Service) error {
	var err error
	flows := status.EdgeFlowSubjects(s.node)
	if s.flowSub, err = s.nc.Subscribe(flows, s.flows.handleFlowMessage); err != nil {
		return fmt.Errorf("subscribe to %s: %w", flows, err)
	}
	for _, e := range s.endpoints() {
		if err := service.AddEndpoint(e.name, e.receive(s.stats[e.name]), micro.WithEndpointSubject(e.subject)); err != nil {
			return fmt.Errorf("endpoint %s: %w", e.name, err)
		}
	}
	if err := natsconn.Flush(ctx, s.nc, flushTimeout); err != nil {
		return fmt.Errorf("subscribe: %w", err)
	}
	return nil
}

// Stop stops accepting requests and waits until the accepted ones have been served. A history
// reply ends after its current batch and indicates that there is more. If ctx ends first, the
// remaining requests fail with a retryable error and Stop returns the context's error.
func (s *Service) Stop(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.service == nil {
		s.tasks.Close()
		return nil // never started, or stopped already
	}
	err := s.service.Stop()
	s.service = nil
	if !s.nc.IsClosed() { // receive requests sent before the server saw the unsubscribe
		err = errors.Join(err, natsconn.Flush(ctx, s.nc, flushTimeout))
	}
	if err = errors.Join(err, s.tasks.Drain(ctx), s.unsubscribeFlows()); err != nil {
		return fmt.Errorf("edge: stop: %w", err)
	}
	return nil
}

// unsubscribeFlows ends the flow subscription, which the micro service does not manage.
func (s *Service) unsubscribeFlows() error {
	if s.flowSub == nil || s.nc.IsClosed() {
		return nil
	}
	return s.flowSub.Unsubscribe()
}

// Stats returns the counters by endpoint name: "join", "presence" and "history" for operators,
// and "join-as" and so on for the gateway.
func (s *Service) Stats() map[string]EndpointStats {
	out := make(map[string]EndpointStats, len(s.stats))
	for name, e := range s.stats {
		out[name] = e.snapshot()
	}
	return out
}
