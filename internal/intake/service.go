package intake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/intake/admission"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
)

// Service validates and stores the statuses that services publish. It cannot be restarted
// after Stop. It is safe for concurrent use.
type Service struct {
	nc      *nats.Conn
	node    string
	deps    Deps
	opts    Options
	limits  admission.Limits
	counts  *counters
	transit *transit
	acks    *ackRouter
	recent  *recentSends
	detours detours

	window   *flow.Window
	rejecter *rejecter
	overload *flow.Monitor
	holdEnd  atomic.Pointer[time.Time] // see limitHold

	lookupSlots chan struct{} // semaphore for directory lookups

	receiver     receiver
	workers      []*worker
	pendingBytes atomic.Int64    // bytes in the workers' queues
	tasks        lifecycle.Group // the workers; its context bounds directory lookups

	forwarders  sync.Pool    // for the transports in this process
	waitingRuns atomic.Int64 // run requests that wait for their conversation's lane
	runRequests sync.Map     // the *nats.Msg that wait for a reply from Deps.Runs, as keys

	done chan struct{} // closed when Stop has finished

	mu       sync.Mutex // guards entrance
	entrance *Entrance  // nil before Start
}

// New creates the Service for the named node without starting it. nc needs the
// permissions of natsconf.ComponentBroadcaster. The caller remains responsible for closing nc.
func New(nc *nats.Conn, node string, deps Deps, opts Options) (*Service, error) {
	if err := errors.Join(deps.validate(), opts.Validate()); err != nil {
		return nil, err
	}
	opts = options.Fill(opts, DefaultOptions())
	opts.Submissions = cmp.Or(opts.Submissions, nc)
	s := &Service{
		nc:          nc,
		node:        node,
		deps:        deps,
		opts:        opts,
		limits:      admission.NewLimits(opts.MaxPendingBytes),
		counts:      newCounters(),
		acks:        newAckRouter(nc),
		recent:      newRecentSends(),
		window:      flow.NewWindow(opts.MaxInFlight, opts.Undelivered),
		overload:    flow.NewMonitor(opts.Logger),
		lookupSlots: make(chan struct{}, maxConcurrentLookups),
		workers:     make([]*worker, opts.Workers),
		done:        make(chan struct{}),
	}
	s.window.HeldWhile(s.waitsForSpace)
	s.transit = newTransit(s)
	s.rejecter = &rejecter{service: s, queue: newQueue()}
	s.acks.observe = s.endDetour
	s.acks.out = inproc.NewWriter(nc)
	s.receiver.handedOver = make(chan struct{})
	s.receiver.wake = make(chan struct{}, 1)
	s.receiver.drained = make(chan struct{})
	s.receiver.service = s
	s.receiver.forwarder = newForwarder(s, nil)
	s.forwarders.New = func() any { return newForwarder(s, nil) }
	for i := range s.workers {
		s.workers[i] = newWorker(s)
	}
	return s, nil
}

// Start subscribes to published statuses and returns once the subscription is active.
func (s *Service) Start(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.entrance != nil || s.tasks.Closed() {
		return errors.New("broadcaster: already started or stopped: create a new one")
	}
	if err := s.transit.start(); err != nil {
		return fmt.Errorf("broadcaster: subscribe to acknowledgements: %w", err)
	}
	if err := s.acks.start(s.nc); err != nil {
		s.transit.stop()
		return fmt.Errorf("broadcaster: subscribe to acknowledgements: %w", err)
	}
	if err := s.openEntranceLocked(); err != nil {
		s.acks.stop()
		s.transit.stop()
		return err
	}
	s.tasks.Go(s.receiver.serveBacklog)
	s.tasks.Go(s.rejecter.run)
	for _, w := range s.workers {
		s.tasks.Go(w.run) // ends when drain closes the queue
	}
	s.entrance.handOver(&s.receiver)
	if err := s.flush(ctx); err != nil {
		return fmt.Errorf("broadcaster: subscribe to submissions: %w", err)
	}
	return nil
}

func (s *Service) openEntranceLocked() (err error) {
	s.entrance = s.opts.Entrance
	if s.entrance == nil {
		s.entrance, err = OpenEntrance(s.opts.Submissions, s.node, EntranceOptions{Logger: s.opts.Logger})
	}
	return err
}

// Stop stops accepting statuses, processes those already received and flushes them to the
// server. If ctx ends first, the rest are dropped; none of them was acknowledged.
func (s *Service) Stop(ctx context.Context) error {
	s.mu.Lock()
	first := s.tasks.Close()
	running := s.entrance != nil
	s.mu.Unlock()
	if !first {
		select {
		case <-s.done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer close(s.done)
	defer s.tasks.Stop()
	if !running {
		return nil
	}
	err := s.drain(ctx)
	s.overload.Stop()
	s.transit.stop()
	s.acks.stop()
	if err != nil {
		return fmt.Errorf("broadcaster: stopped with statuses still pending: %w", err)
	}
	return nil
}

func (s *Service) drain(ctx context.Context) error {
	s.limitHold()
	stopDirectory := context.AfterFunc(ctx, func() { s.tasks.Cancel() })
	if err := s.entrance.sub.Drain(); err != nil { // the connection is closed
		_ = s.entrance.sub.Unsubscribe()
	}
	var err error
	select {
	case <-s.entrance.closed:
	case <-ctx.Done():
		err = ctx.Err()
		_ = s.entrance.sub.Unsubscribe()
		<-s.entrance.closed
	}
	s.receiver.close()
	s.rejecter.queue.close()
	for _, w := range s.workers {
		w.queue.close()
	}
	_ = s.tasks.Wait(context.Background())
	if !stopDirectory() { // lookups were canceled, which a successful flush would hide
		err = ctx.Err()
	}
	if s.nc.IsClosed() {
		return errors.Join(err, nats.ErrConnectionClosed)
	}
	if err == nil {
		if cause := s.settle(ctx); cause != nil {
			s.opts.Logger.Warn("stopping before the stream has confirmed the last statuses", "cause", cause)
		}
	}
	err = cmp.Or(err, s.awaitTransit(ctx))
	if err == nil {
		err = s.flush(ctx)
	}
	return err
}

func (s *Service) flush(ctx context.Context) error {
	return cmp.Or(natsconn.Flush(ctx, s.nc, flushTimeout), natsconn.Flush(ctx, s.opts.Submissions, flushTimeout))
}

// flushTimeout bounds a flush when the caller's context has no deadline.
const flushTimeout = 10 * time.Second
