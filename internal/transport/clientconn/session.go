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
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
	"github.com/statuswire/statuswire/status"
)

// Browser is one browser's connection: what it may do, what it holds, and what
// goes out. It is the first part of its dialect's type, which calls Init. Its goroutine
// (serve) reads and handles the input; messages are written by whoever delivers them.
type Session struct {
	// What a delivery needs stands in front, see Outbox.
	//
	// filter is the grant if that denies a part of what it allows, else nil.
	filter atomic.Pointer[session.Grant]
	out    sendqueue.Outbox

	hub       *Hub
	transport Transport
	id        uint64
	openedAt  time.Time
	conn      net.Conn
	remote    netip.AddrPort
	slot      Slot         // its goroutine's alone
	rtt       atomic.Int64 // nanoseconds from the last ping that was answered to its pong; 0 for none

	mu                 sync.Mutex // guards what follows
	credential         *access.Credential
	grant              *session.Grant
	login              session.Login                 // as it has logged in
	subs               map[string]*Subscription      // by sid
	requests           int                           // forwarded, without an answer yet
	pendingRequests    map[status.ConversationID]int // those requests, by conversation; nil before the first
	closing            bool
	meter              *limit.Meter                  // nil before the login
	subsByConversation map[status.ConversationID]int // subscriptions in each conversation
	filters            *filters                      // nil until SetFilter
	resumption         *resumption                   // set by the login; nil when it is not resumable

	// Set at the login, before there is any subscription.
	changes     *limit.ChangeMeter
	connMetrics metrics.Connection // the browser's goroutine's

	closers sync.WaitGroup // counts whoever closes until the last bytes are handed over

	ctx    context.Context // ends with the connection
	cancel context.CancelFunc
}

// Dialect is what is spoken with a browser. Only Run and Rest belong to the browser's
// goroutine.
type Transport interface {
	// Transport is the name that operators see.
	TransportName() string
	// Run begins, handles the browser's side until that ends, and says why.
	Run() *clienterr.Closing
	// Rest reads what the browser sends although all is said.
	DrainInput(buf []byte) (int, error)
	// Last is what is written last when the connection ends. Then the browser has
	// LastWait to say something to it.
	EncodeClose(closing clienterr.Closing) []byte
	CloseTimeout() time.Duration
	// Told is what Last says, in words and as a number, for the audit.
	CloseReason(closing clienterr.Closing) (reason string, code int)
	// SubEnded tells that a subscription has ended by itself.
	SubscriptionEnded(sub *Subscription, r clienterr.Refusal)
}

// Slot is a connection's share of the per-address and per-user connection limits.
type Slot interface {
	access.FailureLimiter
	// LoggedIn asks for one more connection of the user.
	LoggedIn(u status.UserID) limit.Result
	// LogOut gives back what the user has taken, Leave all.
	LogOut()
	Release()
}

// Init makes the zero value ready for Hub.Serve.
func (s *Session) Init(h *Hub, conn net.Conn, remote netip.AddrPort, slot Slot, d Transport) {
	s.hub, s.conn, s.remote, s.slot, s.transport = h, conn, remote, slot, d
	s.id, s.openedAt = h.lastID.Add(1), time.Now()
	s.subs, s.subsByConversation = map[string]*Subscription{}, map[status.ConversationID]int{}
	s.ctx, s.cancel = context.WithCancel(h.ctx)
	s.out.Init(conn, sendqueue.Limits{MaxBytes: h.opts.MaxQueueBytes, WriteTimeout: h.opts.WriteTimeout}, (*outboxOwner)(s))
}

// serve is the browser's life.
func (s *Session) serve() {
	s.begin()
	s.end(s.transport.Run())
}

func (s *Session) begin() { s.connMetrics = s.hub.deps.Metrics.Connect(time.Now()) }

func (s *Session) end(closing *clienterr.Closing) {
	s.slot.LogOut() // before the last words: who has them may come again at once
	s.Close(*closing)
	s.release()
	s.linger()
	_ = s.conn.Close()
	s.cancel()
	s.connMetrics.Close(time.Now())
	s.slot.Release()
	s.hub.remove(s)
}

// leave gives back all that the browser holds elsewhere.
func (s *Session) release() {
	s.mu.Lock()
	subs := s.subs
	s.subs = map[string]*Subscription{}
	for _, sub := range subs {
		s.touchLocked(sub.conversation)
	}
	cred := s.credential
	s.credential = nil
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

// Close implements access.Browser: it sends the reason and ends the connection; the first
// reason counts. Safe from any goroutine; it does not wait.
func (s *Session) Close(closing clienterr.Closing) {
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

// LingerTime is how long a closed connection is still read, so that the browser
// gets the close frame: closing with input unread would reset the connection.
const LingerTime = time.Second

// linger waits, bounded, until the last frames are written and the browser has
// closed its side.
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

// outboxOwner is the browser as its outbox knows it.
type outboxOwner Session

// Overflow implements sendqueue.Owner.
func (o *outboxOwner) OnOverflow() { (*Session)(o).overflow() }

// Shed implements sendqueue.Owner.
func (o *outboxOwner) OnDrop() { o.hub.dropped.Add(1) }

// overflow ends a browser that reads too slowly. Its socket takes nothing any
// more, so there is nobody to tell: the connection is reset, and the kernel
// drops what it still holds for it.
func (s *Session) overflow() {
	s.hub.slowCloses.Add(1)
	e := s.auditEvent(audit.KindSlow)
	e.Reason = clienterr.CloseSlow().Reason
	s.hub.deps.Audit.Record(e)
	s.hub.opts.Logger.Warn("closed slow client", "remote", s.remote, "reason", clienterr.CloseSlow().Reason)
	s.abort()
}

// abort ends the connection without a word.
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

// IsClosing is true once the connection is about to end.
func (s *Session) IsClosing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closing
}

// Outbox implements relay.Asker.
func (s *Session) Outbox() *sendqueue.Outbox { return &s.out }

// Context implements access.Browser and relay.Asker.
func (s *Session) Context() context.Context { return s.ctx }

// ID is unique among the connections that the node has had.
func (s *Session) ID() uint64 { return s.id }

// SessionID names the browser on all nodes.
func (s *Session) SessionID() session.ID { return session.ID{Node: s.hub.opts.Node, Number: s.id} }

// Remote is where it comes from.
func (s *Session) Remote() netip.AddrPort { return s.remote }

// Conn is the connection, to read from: what is written goes to the outbox.
func (s *Session) Conn() net.Conn { return s.conn }

// Answered notes how long the browser took to answer a ping.
func (s *Session) RecordRTT(rtt time.Duration) { s.rtt.Store(int64(max(1, rtt))) }

// Grant is the one in force; nil before the login.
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
