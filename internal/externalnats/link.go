package externalnats

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/externalnats/externalstream"
	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/natslink"
)

const (
	// pingInterval keeps an idle connection from being silent; see silenceAwareDialer.
	pingInterval = 2 * time.Second
	// retryDelay is the pause after every URL has failed, or the subscription was refused.
	retryDelay = time.Second
	// reconnectGrace is how long the active node may be disconnected before another takes over.
	reconnectGrace = 2 * time.Second
	// startWait limits Start. A node on standby waits that long.
	startWait = time.Second
	// flushTimeout limits a round trip to either server.
	flushTimeout = 5 * time.Second
	// inboxPrefix is for JetStream's replies. It lies within the usual permission _INBOX.>, and can be
	// granted without the inboxes of other services.
	inboxPrefix = "_INBOX.statuswire"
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
	// Certificate holds the pair of Options.CertFile. If it is nil, each connection reads the files.
	Certificate *certificate.Store
	// Stream is used if Options.Stream is set.
	Stream externalstream.Deps
	Logger *slog.Logger
}

// Link is one node's connection to the other system. It is safe for concurrent use.
type Link struct {
	opts    Options
	deps    Deps
	prefix  natslink.Prefix
	stream  *externalstream.Reader // nil without Options.Stream
	denials replyDenials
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
	l := &Link{
		opts:    opts,
		deps:    deps,
		prefix:  natslink.PrefixOf(opts.SubjectPrefix),
		replies: newReplies(deps.Local),
		changed: make(chan struct{}, 1),
		refused: make(chan struct{}, 1),
	}
	l.state = &tracker{log: deps.Logger, subjects: l.prefix.Subjects(), stream: opts.Stream, outcome: make(chan struct{}, 1)}
	if opts.Stream != "" {
		l.stream = externalstream.New(opts.streamOptions(), deps.Stream)
	}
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
		l.denials.noteConnection()
		l.state.connected(nc)
		l.tasks.Go(func() { l.warnOfOtherStreams(ctx) })
		for l.await(ctx, func() bool { return nc.IsConnected() || nc.IsClosed() }) && !nc.IsClosed() {
			l.serveOneTerm(ctx, nc)
		}
		if nc.IsClosed() { // nats.go gives up after an error that it does not know, and cannot change its NKey
			l.state.disconnected(nc.LastError())
			pause.For(ctx.Done(), retryDelay)
		}
	}
}

func (l *Link) dial(options ...nats.Option) (*nats.Conn, error) {
	login, err := l.opts.login(l.deps.Certificate, l.closeRemote)
	if err != nil {
		return nil, err
	}
	options = append(options, nats.Name("statuswire "+l.deps.Node), nats.CustomInboxPrefix(inboxPrefix))
	return nats.Connect(strings.Join(l.opts.URLs, ","), append(login, options...)...)
}

// closeRemote makes run connect again. nats.go may hold the connection's lock meanwhile.
func (l *Link) closeRemote() {
	if nc := l.remote.Load(); nc != nil {
		l.tasks.Go(nc.Close)
	}
}

func (l *Link) connect() (*nats.Conn, error) {
	lost := func(_ *nats.Conn, err error) {
		if !l.tasks.Closed() {
			l.state.disconnected(err)
		}
		pause.Wake(l.changed)
	}
	return l.dial(
		nats.NoEcho(), // a reply to status.*.* is no status
		nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort(), nats.ReconnectWait(retryDelay),
		nats.PingInterval(pingInterval), nats.MaxPingsOutstanding(math.MaxInt), nats.SetCustomDialer(silenceAwareDialer{}),
		nats.FlusherTimeout(flushTimeout),
		nats.DisconnectErrHandler(lost), nats.ReconnectErrHandler(lost),
		nats.ReconnectHandler(func(nc *nats.Conn) {
			l.denials.noteConnection()
			l.state.connected(nc)
			pause.Wake(l.changed)
		}),
		nats.ClosedHandler(func(*nats.Conn) { pause.Wake(l.changed) }),
		nats.ErrorHandler(l.handleError),
	)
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
	sub, err := nc.Subscribe(l.prefix.Subjects(), newForwarder(l, term).handle)
	if err != nil {
		l.state.failed(err)
		return true
	}
	defer l.drain(context.WithoutCancel(ctx), nc, sub)
	_ = natsconn.Flush(ctx, nc, flushTimeout) // nats.go subscribes again when it reconnects
	if err := nc.LastError(); err == earlier || !l.refusesSubscription(err) {
		l.state.setActive(true)
		defer l.state.setActive(false)
	}
	if l.stream != nil {
		reading, stop := context.WithCancel(ctx)
		var reader sync.WaitGroup
		defer reader.Wait()
		defer stop()
		reader.Go(func() { l.readStream(reading, nc, term) })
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
