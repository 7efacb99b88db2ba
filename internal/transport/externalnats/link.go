package externalnats

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// A server that does not reply to two pings in a row counts as lost.
	pingInterval = 2 * time.Second
	// retryDelay is the pause after every URL has failed, or the subscription was refused.
	retryDelay = time.Second
	// reconnectGrace is how long the active node may be disconnected before another takes over.
	reconnectGrace = 2 * time.Second
	// startWait limits Start. A node on standby waits that long.
	startWait = time.Second
	// flushTimeout limits a round trip to either server.
	flushTimeout = 5 * time.Second
)

// Term is a period in which no other node subscribes. *lease.Term implements and describes it.
type Term interface {
	Valid() bool
	Done() <-chan struct{}
	Release()
}

// Deps connects a Link to its node. All fields are required.
type Deps struct {
	// Local is a connection to this server that may publish statuses and receive replies.
	Local *nats.Conn
	// Node is this node's name.
	Node string
	// Acquire waits until this node alone may subscribe. It returns nil if the context ends first.
	Acquire func(context.Context) Term
	// Barrier waits until the statuses that this server has routed are on their way to the stream.
	Barrier func(context.Context) error
	Logger  *slog.Logger
}

// Link is one node's connection to the other system. It is safe for concurrent use.
type Link struct {
	opts    Options
	deps    Deps
	state   *tracker
	replies *replies
	tasks   lifecycle.Group

	remote  atomic.Pointer[nats.Conn]
	changed chan struct{} // the remote connection was lost or restored
	refused chan struct{} // the other system has refused the subscription

	received, dropped atomic.Uint64
}

// New returns a Link that has not connected yet.
func New(opts Options, deps Deps) *Link {
	l := &Link{opts: opts, deps: deps, state: &tracker{log: deps.Logger, outcome: make(chan struct{}, 1)}, changed: make(chan struct{}, 1), refused: make(chan struct{}, 1)}
	l.replies = newReplies(deps.Local, l.respond)
	return l
}

// Start connects in the background. It waits briefly for the first outcome, so that services can
// usually publish once the server is ready. The other system may be down.
func (l *Link) Start(ctx context.Context) error {
	if err := l.replies.subscribe(); err != nil {
		return fmt.Errorf("subscribe to replies: %w", err)
	}
	l.tasks.Go(func() { l.run(l.tasks.Context()) })
	select {
	case <-l.state.outcome:
	case <-time.After(startWait):
	case <-ctx.Done():
	}
	return nil
}

// Stop hands the subscription over to another node. Replies are still returned until Close.
func (l *Link) Stop(ctx context.Context) error {
	l.tasks.Cancel()
	return l.tasks.Wait(ctx)
}

// Close sends the remaining replies, and disconnects from the other system.
func (l *Link) Close(ctx context.Context) error {
	if nc := l.remote.Load(); nc != nil {
		if nc.IsConnected() && natsconn.AwaitHandlers(ctx, l.deps.Local, flushTimeout) == nil {
			_ = natsconn.Flush(ctx, nc, flushTimeout) // without a reply, a publisher retries
		}
		nc.Close()
	}
	return nil
}

func (l *Link) run(ctx context.Context) {
	for ctx.Err() == nil {
		nc, err := l.connect()
		if err != nil {
			l.state.disconnected(err)
			pause.For(ctx.Done(), retryDelay)
			continue
		}
		l.remote.Store(nc)
		l.state.connected(nc)
		for l.await(ctx, func() bool { return nc.IsConnected() || nc.IsClosed() }) && !nc.IsClosed() {
			l.serveOneTerm(ctx, nc)
		}
		if nc.IsClosed() { // nats.go gives up after an error that it does not know
			l.state.disconnected(nc.LastError())
			pause.For(ctx.Done(), retryDelay)
		}
	}
}

func (l *Link) connect() (*nats.Conn, error) {
	login, err := l.opts.login()
	if err != nil {
		return nil, err
	}
	lost := func(_ *nats.Conn, err error) {
		if !l.tasks.Closed() {
			l.state.disconnected(err)
		}
		pause.Wake(l.changed)
	}
	return nats.Connect(strings.Join(l.opts.URLs, ","), append(login,
		nats.Name("statuswire "+l.deps.Node),
		nats.NoEcho(), // a reply to status.*.* is no status
		nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort(), nats.ReconnectWait(retryDelay),
		nats.PingInterval(pingInterval), nats.MaxPingsOutstanding(2), nats.FlusherTimeout(flushTimeout),
		nats.DisconnectErrHandler(lost), nats.ReconnectErrHandler(lost),
		nats.ReconnectHandler(func(nc *nats.Conn) {
			l.state.connected(nc)
			pause.Wake(l.changed)
		}),
		nats.ClosedHandler(func(*nats.Conn) { pause.Wake(l.changed) }),
		nats.ErrorHandler(l.handleError),
	)...)
}

func (l *Link) handleError(_ *nats.Conn, _ *nats.Subscription, err error) {
	if refusesSubscription(err) {
		l.state.refused(fmt.Errorf("%w: allow this user to subscribe to %s", err, subjects))
		pause.Wake(l.refused)
		return
	}
	if errors.Is(err, nats.ErrPermissionViolation) {
		err = fmt.Errorf("%w: allow this user to reply to the services' inboxes", err)
	}
	l.state.failed(err)
}

func refusesSubscription(err error) bool {
	return errors.Is(err, nats.ErrMaxSubscriptionsExceeded) ||
		errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), "for Subscription to")
}

// await waits until a condition on the remote connection holds. It returns false if ctx ends first.
func (l *Link) await(ctx context.Context, condition func() bool) bool {
	for ctx.Err() == nil && !condition() {
		select {
		case <-l.changed:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// serveOneTerm waits for this node's turn, and forwards messages until another node should.
func (l *Link) serveOneTerm(ctx context.Context, nc *nats.Conn) {
	usable, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		defer cancel()
		l.awaitOutage(usable, nc)
	})
	term := l.deps.Acquire(usable)
	if term == nil {
		return
	}
	refused := l.forward(usable, nc, term)
	term.Release()
	if refused {
		pause.For(ctx.Done(), retryDelay)
	}
}

// awaitOutage returns when nc has been disconnected for reconnectGrace, or ctx ends.
func (l *Link) awaitOutage(ctx context.Context, nc *nats.Conn) {
	for restored := true; restored && l.await(ctx, func() bool { return !nc.IsConnected() }); {
		grace, cancel := context.WithTimeout(ctx, reconnectGrace)
		restored = l.await(grace, nc.IsConnected)
		cancel()
	}
}

// forward subscribes until ctx or the term ends, or the other system refuses the subscription. It
// returns when the next node's statuses cannot overtake those that this one has received.
func (l *Link) forward(ctx context.Context, nc *nats.Conn, term Term) (refused bool) {
	select {
	case <-l.refused: // of an earlier subscription
	default:
	}
	earlier := nc.LastError()
	sub, err := nc.Subscribe(subjects, newForwarder(l, term).handle)
	if err != nil {
		l.state.failed(err)
		return true
	}
	defer l.drain(context.WithoutCancel(ctx), nc, sub)
	_ = natsconn.Flush(ctx, nc, flushTimeout) // nats.go subscribes again when it reconnects
	if err := nc.LastError(); err == earlier || !refusesSubscription(err) {
		l.state.setActive(true)
		defer l.state.setActive(false)
	}
	select {
	case <-ctx.Done():
	case <-term.Done():
		l.deps.Logger.Warn("gave up the subscription to the external NATS, because this node was stalled or lost contact with the cluster")
	case <-l.refused:
		return true
	}
	return false
}

// drain ends the subscription, and passes on what has arrived.
func (l *Link) drain(ctx context.Context, nc *nats.Conn, sub *nats.Subscription) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	if nc.IsConnected() && sub.Drain() == nil {
		_ = natsconn.Flush(ctx, nc, pingInterval)
	}
	_ = natsconn.AwaitReceived(ctx, nc)
	_ = sub.Unsubscribe()
	if natsconn.Flush(ctx, l.deps.Local, flushTimeout) == nil {
		_ = l.deps.Barrier(ctx)
	}
}
