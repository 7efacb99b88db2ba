package broadcaster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// Directory looks up conversations.
type Directory interface {
	// Categories returns the default and custom categories of a conversation. An unknown id yields
	// directory.ErrNotFound; any other error is treated as temporary. The context is canceled when
	// the Broadcaster stops.
	Categories(ctx context.Context, id status.ConversationID) ([]status.Category, error)
	// Remembers reports whether Categories can answer from memory. It is called for every status,
	// so that a slow lookup does not delay other conversations.
	Remembers(id status.ConversationID) bool
}

// Broadcaster validates and stores the statuses that services publish. It cannot be restarted
// after Stop. It is safe for concurrent use.
type Broadcaster struct {
	nc     *nats.Conn
	node   string
	dir    Directory
	opts   Options
	counts *counts
	relay  *relay
	acks   *acks
	recent *recent

	storeSpans storeSpans

	lookups chan struct{} // holds a value for each question to the directory that is waited for

	ctx     context.Context // of the directory's answers; ends with Stop
	cancel  context.CancelFunc
	workers []chan *nats.Msg
	working sync.WaitGroup

	handed chan struct{} // closed when sub has handed over its last message
	ended  chan struct{} // closed when Stop has ended everything

	mu      sync.Mutex // guards what follows
	started bool
	stopped bool
	sub     *nats.Subscription
}

// New creates the Broadcaster for the named node without starting it. nc needs the
// broadcaster's permissions from nats.conf. The caller remains responsible for closing nc.
func New(nc *nats.Conn, node string, dir Directory, opts Options) (*Broadcaster, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	opts = opts.withDefaults()
	b := &Broadcaster{
		nc: nc, node: node, dir: dir, opts: opts,
		counts:  newCounts(),
		relay:   newRelay(nc),
		acks:    newAcks(nc),
		recent:  newRecent(),
		lookups: make(chan struct{}, lookupsAtOnce),
		workers: make([]chan *nats.Msg, opts.Workers),
		handed:  make(chan struct{}),
		ended:   make(chan struct{}),
	}
	b.acks.traced = b.tracedAck
	b.ctx, b.cancel = context.WithCancel(context.Background())
	for i := range b.workers {
		b.workers[i] = make(chan *nats.Msg, opts.QueueLength)
	}
	return b, nil
}

// Start subscribes to published statuses and returns once the subscription is active.
func (b *Broadcaster) Start(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.started || b.stopped {
		return errors.New("broadcaster: already started or stopped: create a new one")
	}
	if err := b.relay.start(); err != nil {
		return fmt.Errorf("broadcaster: subscribe to acknowledgements: %w", err)
	}
	if err := b.acks.start(b.nc); err != nil {
		b.relay.stop()
		return fmt.Errorf("broadcaster: subscribe to acknowledgements: %w", err)
	}
	sub, err := b.nc.Subscribe(status.SubmitSubjects(b.node), b.dispatch)
	if err != nil {
		b.acks.stop()
		b.relay.stop()
		return fmt.Errorf("broadcaster: subscribe to submissions: %w", err)
	}
	b.started, b.sub = true, sub
	sub.SetClosedHandler(func(string) { close(b.handed) })
	for _, queue := range b.workers {
		b.working.Go(func() { b.work(queue) }) // ends when drain closes the queue
	}
	err = sub.SetPendingLimits(-1, 2*b.opts.MaxPendingBytes)
	if err == nil {
		err = b.flush(ctx)
	}
	if err != nil {
		return fmt.Errorf("broadcaster: subscribe to submissions: %w", err)
	}
	return nil
}

// Stop stops accepting statuses, processes those already received and flushes them to the
// server. If ctx ends first, the rest are dropped; none of them was acknowledged.
func (b *Broadcaster) Stop(ctx context.Context) error {
	b.mu.Lock()
	first, running := !b.stopped, b.started
	b.stopped = true
	b.mu.Unlock()
	if !first {
		select {
		case <-b.ended:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer close(b.ended)
	defer b.cancel()
	if !running {
		return nil
	}
	err := b.drain(ctx)
	b.acks.stop()
	b.relay.stop()
	if err != nil {
		return fmt.Errorf("broadcaster: stopped with statuses still pending: %w", err)
	}
	return nil
}

func (b *Broadcaster) drain(ctx context.Context) error {
	stopDirectory := context.AfterFunc(ctx, b.cancel)
	if err := b.sub.Drain(); err != nil { // the connection is closed
		_ = b.sub.Unsubscribe()
	}
	var err error
	select {
	case <-b.handed:
	case <-ctx.Done():
		err = ctx.Err()
		_ = b.sub.Unsubscribe()
		<-b.handed
	}
	for _, queue := range b.workers {
		close(queue)
	}
	b.working.Wait()
	if !stopDirectory() { // lookups were broken off, and a flush can succeed all the same
		err = ctx.Err()
	}
	if b.nc.IsClosed() {
		return errors.Join(err, nats.ErrConnectionClosed)
	}
	if err == nil {
		err = b.relay.finish(ctx)
	}
	if err == nil {
		err = b.flush(ctx)
	}
	return err
}

// flushTimeout bounds a flush when the caller's context has no deadline.
const flushTimeout = 10 * time.Second

// flush returns when the server has everything that was published.
func (b *Broadcaster) flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	return b.nc.FlushWithContext(ctx)
}

// dispatch hands a submission to the worker of its conversation.
func (b *Broadcaster) dispatch(m *nats.Msg) {
	b.counts.received.Add(1)
	if _, pending, err := m.Sub.Pending(); err == nil && pending > b.opts.MaxPendingBytes {
		b.refuse(m, status.ErrOverloaded.Withf("too many statuses at the moment: publish again with the same id"))
		return
	}
	b.workers[shard(m.Subject, len(b.workers))] <- m
}

// shard is FNV-1a up to the conversation of submit.<node>.<conversation>.<category>.
func shard(subject string, n int) int {
	if n == 1 {
		return 0
	}
	hash := uint32(2166136261)
	dots := 0
	for i := 0; i < len(subject) && dots < 3; i++ {
		if subject[i] == '.' {
			dots++
		}
		hash = (hash ^ uint32(subject[i])) * 16777619
	}
	return int(hash % uint32(n))
}

// categories returns those of a conversation, as Directory.Categories does.
type categories func(context.Context, status.ConversationID) ([]status.Category, error)

func (b *Broadcaster) process(m *nats.Msg, of categories) {
	if refusal := b.submit(m, of); refusal != nil {
		b.refuse(m, refusal)
	}
}
