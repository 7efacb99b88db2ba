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
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/status"
)

// Broadcaster validates and stores the statuses that services publish. It cannot be restarted
// after Stop. It is safe for concurrent use.
type Broadcaster struct {
	nc     *nats.Conn
	node   string
	deps   Deps
	opts   Options
	counts *counters
	relay  *relay
	acks   *ackRouter
	recent *recentSends

	storeSpans storeSpans

	hasRuns bool // deps.Runs is not NoRuns

	window   *flow.Window
	markers  *markers
	rejecter *rejecter
	overload *flow.Monitor

	lookupSlots chan struct{} // semaphore for directory lookups

	receiver     receiver
	workers      []*worker
	pendingBytes atomic.Int64    // bytes in the workers' queues
	tasks        lifecycle.Group // the workers; its context bounds directory lookups

	subClosed chan struct{} // closed after sub has delivered its last message
	done      chan struct{} // closed when Stop has finished

	mu  sync.Mutex // guards sub
	sub *nats.Subscription
}

// New creates the Broadcaster for the named node without starting it. nc needs the
// broadcaster's permissions from nats.conf. The caller remains responsible for closing nc.
func New(nc *nats.Conn, node string, deps Deps, opts Options) (*Broadcaster, error) {
	if err := errors.Join(deps.validate(), opts.Validate()); err != nil {
		return nil, err
	}
	opts = options.Fill(opts, DefaultOptions())
	opts.Submissions = cmp.Or(opts.Submissions, nc)
	b := &Broadcaster{
		nc: nc, node: node, deps: deps, opts: opts,
		hasRuns:     deps.Runs != NoRuns,
		counts:      newCounters(),
		relay:       newRelay(nc),
		acks:        newAckRouter(nc),
		recent:      newRecentSends(),
		window:      flow.NewWindow(opts.MaxInFlight, opts.Undelivered),
		overload:    flow.NewMonitor(opts.Logger),
		lookupSlots: make(chan struct{}, maxConcurrentLookups),
		workers:     make([]*worker, opts.Workers),
		subClosed:   make(chan struct{}),
		done:        make(chan struct{}),
	}
	b.markers = &markers{b: b, pending: map[int64]time.Time{}}
	b.rejecter = &rejecter{b: b, queue: newQueue()}
	b.acks.redirected = map[string]func(uint64, []byte){
		tracedToken: func(number uint64, reply []byte) { b.endStoreSpan(number, parseOutcome(reply)) },
		markerToken: func(marker uint64, _ []byte) { b.markers.confirm(int64(marker)) },
	}
	b.acks.out = inproc.NewWriter(nc)
	b.receiver.wake = make(chan struct{}, 1)
	b.receiver.drained = make(chan struct{})
	b.receiver.b, b.receiver.forwarder = b, newForwarder(b)
	for i := range b.workers {
		b.workers[i] = newWorker(b)
	}
	return b, nil
}

// Start subscribes to published statuses and returns once the subscription is active.
func (b *Broadcaster) Start(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sub != nil || b.tasks.Closed() {
		return errors.New("broadcaster: already started or stopped: create a new one")
	}
	if err := b.relay.start(); err != nil {
		return fmt.Errorf("broadcaster: subscribe to acknowledgements: %w", err)
	}
	if err := b.acks.start(b.nc); err != nil {
		b.relay.stop()
		return fmt.Errorf("broadcaster: subscribe to acknowledgements: %w", err)
	}
	sub, err := inproc.Subscribe(b.opts.Submissions, status.SubmitSubjects(b.node), "", inproc.Handler{
		Message: b.receiver.receive,
		Idle:    b.receiver.idle,
		Closed:  func() { close(b.subClosed) },
	})
	if err != nil {
		b.acks.stop()
		b.relay.stop()
		return fmt.Errorf("broadcaster: subscribe to submissions: %w", err)
	}
	b.sub = sub
	b.tasks.Go(b.receiver.serveBacklog)
	b.tasks.Go(b.rejecter.run)
	for _, w := range b.workers {
		b.tasks.Go(w.run) // ends when drain closes the queue
	}
	if err := b.flush(ctx); err != nil {
		return fmt.Errorf("broadcaster: subscribe to submissions: %w", err)
	}
	return nil
}

// Stop stops accepting statuses, processes those already received and flushes them to the
// server. If ctx ends first, the rest are dropped; none of them was acknowledged.
func (b *Broadcaster) Stop(ctx context.Context) error {
	b.mu.Lock()
	first := b.tasks.Close()
	running := b.sub != nil
	b.mu.Unlock()
	if !first {
		select {
		case <-b.done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer close(b.done)
	defer b.tasks.Stop()
	if !running {
		return nil
	}
	err := b.drain(ctx)
	b.overload.Stop()
	b.acks.stop()
	b.relay.stop()
	if err != nil {
		return fmt.Errorf("broadcaster: stopped with statuses still pending: %w", err)
	}
	return nil
}

func (b *Broadcaster) drain(ctx context.Context) error {
	stopDirectory := context.AfterFunc(ctx, func() { b.tasks.Cancel() })
	if err := b.sub.Drain(); err != nil { // the connection is closed
		_ = b.sub.Unsubscribe()
	}
	var err error
	select {
	case <-b.subClosed:
	case <-ctx.Done():
		err = ctx.Err()
		_ = b.sub.Unsubscribe()
		<-b.subClosed
	}
	b.receiver.close()
	b.rejecter.queue.close()
	for _, w := range b.workers {
		w.queue.close()
	}
	_ = b.tasks.Wait(context.Background())
	if !stopDirectory() { // lookups were canceled, which a successful flush would hide
		err = ctx.Err()
	}
	if b.nc.IsClosed() {
		return errors.Join(err, nats.ErrConnectionClosed)
	}
	if err == nil {
		b.markers.waitIdle(ctx)
		err = b.relay.waitIdle(ctx)
	}
	if err == nil {
		err = b.flush(ctx)
	}
	return err
}

func (b *Broadcaster) flush(ctx context.Context) error {
	return cmp.Or(natsconn.Flush(ctx, b.nc, flushTimeout), natsconn.Flush(ctx, b.opts.Submissions, flushTimeout))
}

// flushTimeout bounds a flush when the caller's context has no deadline.
const flushTimeout = 10 * time.Second

// lookupFunc returns the categories of a conversation, like Directory.Categories.
type lookupFunc func(context.Context, status.ConversationID) ([]status.Category, error)

func (b *Broadcaster) process(s submission, lookup lookupFunc) {
	if refusal := b.submit(s, lookup); refusal != nil {
		b.rejectMsg(s.Msg, refusal)
	}
}
