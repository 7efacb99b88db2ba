package clientconn

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
	"github.com/statuswire/statuswire/status"
)

// Session is the server-side state of one client connection: its grant, subscriptions and send
// queue. A transport embeds it as its first field and calls Init. The session's goroutine
// (serve) reads and handles input. Messages are written by the goroutine that delivers them.
type Session struct {
	// The fields used on delivery come first, for cache locality; see Outbox.
	//
	// filter is the grant if it denies some of the subjects it allows, and nil otherwise.
	filter atomic.Pointer[session.Grant]
	// denying is the grant if it has any deny rule, and otherwise nil.
	denying atomic.Pointer[session.Grant]
	out     sendqueue.Outbox

	runScope atomic.Pointer[runscope.Scope] // see RunScope

	hub        *Hub
	transport  Transport
	id         uint64
	openedAt   time.Time
	roundTrip  time.Duration // from openedAt until the client sent its login
	conn       net.Conn
	remote     netip.AddrPort
	slot       Slot         // used only by the session's goroutine
	rtt        atomic.Int64 // latest ping round trip in nanoseconds; 0 if unknown
	settling   atomic.Int32 // calls of endAfterSettle
	reconnects atomic.Bool  // see SetReconnects

	mu                 sync.Mutex // guards the fields below
	credential         *access.Credential
	grant              *session.Grant
	login              session.Login
	subs               map[string]*Subscription      // by sid
	requests           int                           // forwarded requests that await a reply
	pendingRequests    map[status.ConversationID]int // the same by conversation; allocated on first use
	closing            bool
	meter              *limit.Meter                  // nil before the login
	subsByConversation map[status.ConversationID]int // subscription counts, for presence
	away               []status.ConversationID       // subscribed, but not present; see SetAway
	filters            *filters                      // nil until SetFilter
	runLoads           chan struct{}                 // see runLoadSlots
	resumption         *resumption                   // set at login; nil unless resumable

	// Set at login, before any subscription exists.
	history     *historyOption // nil unless the client has asked for it
	changes     *limit.ChangeMeter
	connMetrics metrics.Connection // used by the session's goroutine

	closers sync.WaitGroup // Close calls that have not queued their final bytes yet

	ctx    context.Context // canceled when the connection ends
	cancel context.CancelFunc
}

// Transport is the wire protocol of a session. Only Run and DrainInput are confined to the
// session's goroutine.
type Transport interface {
	// TransportName returns the name shown to operators.
	TransportName() string
	// Run handles the client's input until the connection should close, and returns the reason.
	Run() *clienterr.CloseReason
	// DrainInput reads input that arrives after the close message, so that it can be discarded.
	DrainInput(buf []byte) (int, error)
	// EncodeClose returns the final bytes to write when the connection closes. The client then
	// has CloseTimeout to respond.
	EncodeClose(closing clienterr.CloseReason) []byte
	CloseTimeout() time.Duration
	// CloseReason returns the text and code that EncodeClose sends, for the audit log.
	CloseReason(closing clienterr.CloseReason) (reason string, code int)
	// SubscriptionEnded notifies the client that the server ended a subscription.
	SubscriptionEnded(sub *Subscription, r clienterr.Refusal)
}

// Slot is a connection's share of the per-address and per-user connection limits.
type Slot interface {
	access.FailureLimiter
	// LoggedIn counts the connection toward the user's limit.
	LoggedIn(u status.UserID) limit.Result
	// LogOut releases the user's connection count. Release releases everything.
	LogOut()
	Release()
}

// Init initializes a zero Session for Hub.Serve.
func (s *Session) Init(h *Hub, conn net.Conn, remote netip.AddrPort, slot Slot, d Transport) {
	s.hub = h
	s.conn = conn
	s.remote = remote
	s.slot = slot
	s.transport = d
	s.id = h.lastID.Add(1)
	s.openedAt = time.Now()
	s.subs = map[string]*Subscription{}
	s.subsByConversation = map[status.ConversationID]int{}
	s.ctx, s.cancel = context.WithCancel(h.ctx)
	s.out.Init(conn, sendqueue.Limits{MaxBytes: h.opts.MaxQueueBytes, WriteTimeout: h.opts.WriteTimeout}, (*outboxOwner)(s))
}

// serve runs the session until it ends.
func (s *Session) serve() {
	s.begin()
	s.end(s.transport.Run())
}

func (s *Session) begin() { s.connMetrics = s.hub.deps.Metrics.Connect(time.Now()) }

func (s *Session) end(closing *clienterr.CloseReason) {
	s.slot.LogOut() // first, so that the client can reconnect immediately
	s.Close(*closing)
	s.release()
	s.linger()
	_ = s.conn.Close()
	s.cancel()
	s.connMetrics.Close(time.Now())
	s.slot.Release()
	s.hub.remove(s)
}

// release frees the session's subscriptions, presence, limits, credential and pending requests.
func (s *Session) release() {
	s.mu.Lock()
	subs := s.subs
	s.subs = map[string]*Subscription{}
	for _, sub := range subs {
		s.touchLocked(sub.conversation)
	}
	cred := s.credential
	s.credential = nil
	s.stopRechecksLocked()
	for c := range s.subsByConversation {
		s.updatePresenceLocked(c, -s.subsByConversation[c])
	}
	s.mu.Unlock()
	for _, sub := range subs {
		s.stopDelivery(sub)
	}
	s.stopMeters(subs)
	if cred != nil {
		cred.Detach(s)
	}
	s.hub.deps.Relay.CancelAll(s)
}

// Close sends the reason to the client and ends the connection. Only the first call has an
// effect. It is safe to call from any goroutine and does not block.
func (s *Session) Close(closing clienterr.CloseReason) {
	s.mu.Lock()
	if s.closing {
		s.mu.Unlock()
		return
	}
	s.closing = true
	s.closers.Add(1)
	s.mu.Unlock()
	defer s.closers.Done()
	s.cancel()
	s.recordClose(closing)

	s.out.Close(s.transport.EncodeClose(closing))
	_ = s.conn.SetReadDeadline(time.Now().Add(s.transport.CloseTimeout())) // wakes the reader
}

// LingerTime is how long a closing connection is still read. Closing with unread input would
// reset the connection, and the client could miss the close frame.
const LingerTime = time.Second

// linger waits up to LingerTime for the last frames to be written and the client to close its
// side.
func (s *Session) linger() {
	s.closers.Wait()
	deadline := time.Now().Add(LingerTime)
	select {
	case <-s.out.Close(nil):
	case <-time.After(LingerTime):
		return
	}
	if tcp, ok := s.conn.(interface{ CloseWrite() error }); ok {
		_ = tcp.CloseWrite()
	}
	_ = s.conn.SetReadDeadline(deadline)
	var buf [512]byte
	for {
		if _, err := s.transport.DrainInput(buf[:]); err != nil {
			return
		}
	}
}

// outboxOwner adapts a Session to sendqueue.Owner.
type outboxOwner Session

// OnOverflow implements sendqueue.Owner.
func (o *outboxOwner) OnOverflow() { (*Session)(o).overflow() }

// OnDrop implements sendqueue.Owner.
func (o *outboxOwner) OnDrop() { o.hub.dropped.Add(1) }

// overflow disconnects a client that reads too slowly. Its socket accepts no more data, so no
// reason can be sent. The connection is reset, which also frees the kernel's buffers.
func (s *Session) overflow() {
	s.hub.slowCloses.Add(1)
	e := s.auditEvent(audit.KindSlow)
	e.Reason = clienterr.CloseSlowConsumer().Reason
	s.hub.deps.Audit.Record(e)
	s.hub.opts.Logger.Warn("closed slow client", "remote", s.remote, "reason", clienterr.CloseSlowConsumer().Reason)
	s.abort()
}

// abort resets the connection without sending a close message.
func (s *Session) abort() {
	s.mu.Lock()
	s.closing = true
	s.mu.Unlock()
	s.cancel()
	if tcp, ok := s.conn.(interface{ SetLinger(int) error }); ok {
		_ = tcp.SetLinger(0)
	}
	_ = s.conn.Close()
}

// IsClosing reports whether the connection has started to close.
func (s *Session) IsClosing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closing
}

// Outbox returns the session's send queue.
func (s *Session) Outbox() *sendqueue.Outbox { return &s.out }

// Context returns a context that is canceled when the connection ends.
func (s *Session) Context() context.Context { return s.ctx }

// ID returns a number that is unique among all connections this node has served.
func (s *Session) ID() uint64 { return s.id }

// SessionID returns the session's cluster-wide id.
func (s *Session) SessionID() session.ID { return session.ID{Node: s.hub.opts.Node, Number: s.id} }

// Remote returns the client's address.
func (s *Session) Remote() netip.AddrPort { return s.remote }

// Conn returns the connection, for reading only. Writes must go through the outbox.
func (s *Session) Conn() net.Conn { return s.conn }

// RecordRTT records how long the client took to respond to a ping.
func (s *Session) RecordRTT(rtt time.Duration) { s.rtt.Store(int64(max(1, rtt))) }

// Grant returns the current grant, or nil before login.
func (s *Session) Grant() *session.Grant {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.grant
}

func (s *Session) currentCredential() *access.Credential {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.credential
}
