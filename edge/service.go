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
	"github.com/statuswire/statuswire/status"
)

// Service is the micro service "edge". New makes it, Start and Stop are its one
// life. Safe for concurrent use.
type Service struct {
	nc    *nats.Conn
	node  string
	deps  Deps
	opts  Options
	stats map[string]*endpointStats // by the endpoint's name; not changed after New

	queue         *fairqueue.Queue[status.UserID] // operators count as one
	replays       *replayScheduler
	flows         *flowRegistry
	byteAllowance *limit.Allowance[status.UserID] // of the answers; histories have one of their own

	tasks lifecycle.Group // unanswered requests and histories, including those that wait

	mu      sync.Mutex // guards what follows
	service micro.Service
	flowSub *nats.Subscription
}

// endpoint is one subject that the service answers.
type endpoint struct {
	name, subject string
	receive       func(*endpointStats) micro.HandlerFunc
}

// endpoints lists each verb twice: as operators ask any node, and as this node's gateway
// asks.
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

// New checks the dependencies and starts nothing. It answers the browsers of the node,
// which the engine names. nc must be allowed to subscribe to edge.*.*, edge.*.*.*.* and
// $SRV.> and to respond.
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
		queue: fairqueue.New[status.UserID](fairqueue.Limits{
			Slots: opts.AtOnce, SlotsPerUser: opts.UserAtOnce,
			Requests: opts.AtOnce + opts.Waiting, RequestsPerUser: opts.UserAtOnce + opts.UserWaiting,
		}),
		byteAllowance: limit.NewAllowance[status.UserID](opts.byteRate(opts.UserSteadyBytesPerSecond)),
		replays:       newReplayScheduler(opts.History, limit.NewAllowance[status.UserID](opts.byteRate(opts.History.UserSteadyBytesPerSecond))),
		flows:         newFlowRegistry(node),
	}
	for _, e := range s.endpoints() {
		s.stats[e.name] = &endpointStats{}
	}
	return s, nil
}

// flushTimeout bounds the wait for the server to know our subscriptions, or that
// they have ended.
const flushTimeout = 5 * time.Second

// Start returns when requests are answered. The context is for starting only.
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
		Metadata:     map[string]string{"node": s.node}, // each has an edge of its own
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

// listen subscribes to everything that the service answers or hears.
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
	if err := s.flush(ctx); err != nil {
		return fmt.Errorf("subscribe: %w", err)
	}
	return nil
}

// Stop takes no more requests, answers those that it has, and returns when all are
// answered. A history ends with the batch that is being read, and says
// that there is more. When the context ends first, what is left is refused as
// passing, and Stop returns the context's error.
func (s *Service) Stop(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.service == nil {
		s.tasks.Close()
		return nil // never started, or stopped already
	}
	err := s.service.Stop()
	s.service = nil
	if !s.nc.IsClosed() { // what the server has sent before it heard of the end is then here
		err = errors.Join(err, s.flush(ctx))
	}
	if err = errors.Join(err, s.tasks.Drain(ctx), s.unsubscribeFlows()); err != nil {
		return fmt.Errorf("edge: stop: %w", err)
	}
	return nil
}

// unlisten ends what the end of the micro service leaves.
func (s *Service) unsubscribeFlows() error {
	if s.flowSub == nil || s.nc.IsClosed() {
		return nil
	}
	return s.flowSub.Unsubscribe()
}

func (s *Service) flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	return s.nc.FlushWithContext(ctx)
}

// Stats returns each endpoint's counts, by its name: "join", "presence" and
// "history" for operators, "join-as" and so on for the gateway.
func (s *Service) Stats() map[string]EndpointStats {
	out := make(map[string]EndpointStats, len(s.stats))
	for name, e := range s.stats {
		out[name] = e.snapshot()
	}
	return out
}
