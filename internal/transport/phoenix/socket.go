package phoenix

import (
	"bytes"
	"cmp"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/readbuf"
	"github.com/statuswire/statuswire/internal/transport/websocket"
	"github.com/statuswire/statuswire/status"
)

// Deps are the parts that an Endpoint works with.
type Deps struct {
	Hub       *clientconn.Hub
	Fanout    *fanout.Fanout
	Directory access.Directory
	// Members lists who is present in a conversation, and does not wait. Nil: nobody is.
	Members func(status.ConversationID) []presence.Member
}

// Options are the settings of an Endpoint. All but the switches are required.
type Options struct {
	QueryToken      bool          // accept the token in the query parameter token
	Compression     bool          // accept permessage-deflate
	MaxMessageBytes int           // of a client's message, after inflating it
	Frames          limit.Rule    // frames a second that complete no message
	PingInterval    time.Duration // how often an idle client gets a ping
	PongTimeout     time.Duration // how long it may take to answer
}

// Endpoint makes sockets. Safe for concurrent use.
type Endpoint struct {
	deps    Deps
	opts    Options
	ws      websocket.Options
	rosters rosterSet
}

// New makes an endpoint whose sockets are clients of the hub.
func New(deps Deps, opts Options) *Endpoint {
	return &Endpoint{
		deps: deps, opts: opts,
		ws: websocket.Options{
			MaxFrameBytes: int64(opts.MaxMessageBytes), MaxInflatedBytes: opts.MaxMessageBytes,
			Frames: opts.Frames, PingInterval: opts.PingInterval, PongTimeout: opts.PongTimeout,
		},
		rosters: rosterSet{fanout: deps.Fanout, members: deps.Members, open: map[status.ConversationID]*roster{}},
	}
}

// Socket is a client that speaks the Phoenix Channels protocol.
type Socket struct {
	clientconn.Session
	endpoint *Endpoint
	format   format
	upgraded atomic.Bool

	// Used by the socket's goroutine alone.
	handshake Handshake
	ws        websocket.Conn
	message   []byte // received so far
	throttle  throttle

	requests topicQueue

	mu       sync.Mutex          // guards what follows
	channels map[string]*channel // by topic; includes those that are joining
	refusals refusalCache
}

// Socket makes a socket of a connection, of which in has read the request. Nothing is
// written before the login: a client that is accepted and then closed retries after 10 ms.
func (e *Endpoint) NewSocket(conn net.Conn, in *readbuf.Reader, hs Handshake, remote netip.AddrPort, slot clientconn.Slot) *Socket {
	s := &Socket{endpoint: e, format: hs.format, handshake: hs, channels: map[string]*channel{}}
	s.Init(e.deps.Hub, conn, remote, slot, s)
	s.Outbox().Hold()
	s.ws.Init(&s.Session, in, hs.ws, &e.ws, s)
	if s.ws.IsCompressed() {
		s.format |= formatDeflate
	}
	return s
}

// Run implements clientconn.Dialect.
func (s *Socket) Run() *clienterr.Closing {
	err := s.upgrade()
	if err == nil {
		err = s.ws.ReadAll()
	}
	return s.finish(err)
}

const reasonNoToken = "no token: set the socket option authToken or the configured cookie; params.token needs phoenix.query_token"

func (s *Socket) upgrade() error {
	if s.handshake.token == "" {
		return clienterr.End(clienterr.CloseDenied(reasonNoToken))
	}
	if err := s.LogIn(session.Login{Token: s.handshake.token, Lang: "phoenix"}, ""); err != nil {
		return err
	}
	if !s.Outbox().Begin(s.handshake.ws.AppendResponse(nil)) {
		return clienterr.End(clienterr.CloseDone())
	}
	s.upgraded.Store(true)
	s.ws.SetLoggedIn()
	return nil
}

// finish waits for running requests and stops all deliveries. It leaves the subscriptions to
// the session, which remembers them so that a reconnect restores them for free.
func (s *Socket) finish(err error) *clienterr.Closing {
	closing := websocket.ClosingFor(err)
	if s.requests.isBusy() {
		s.Close(*closing) // cancels them
	}
	s.requests.wait()
	s.mu.Lock()
	channels := s.channels
	s.channels = nil
	s.mu.Unlock()
	for _, ch := range channels {
		ch.detach()
	}
	return closing
}

// Rest implements clientconn.Dialect.
func (s *Socket) DrainInput(buf []byte) (int, error) { return s.ws.ReadRaw(buf) }

// Last implements clientconn.Dialect: a close frame, or an HTTP error before the upgrade.
func (s *Socket) EncodeClose(closing clienterr.Closing) []byte {
	if s.Outbox().Seal() {
		return websocket.AppendClose(nil, closeCode(closing), closing.TaggedReason())
	}
	if closing.Wire == nil {
		return nil
	}
	body := closing.Wire.Description + " [" + string(closing.ErrorCode) + "]\n"
	response := http.Response{
		StatusCode: httpStatus(closing), ProtoMajor: 1, ProtoMinor: 1, Close: true,
		Header: http.Header{"Content-Type": {"text/plain; charset=utf-8"}, "X-Content-Type-Options": {"nosniff"}},
		Body:   io.NopCloser(strings.NewReader(body)), ContentLength: int64(len(body)),
	}
	if closing.RetryAfter > 0 {
		response.Header.Set("Retry-After", strconv.Itoa(closing.RetryAfter))
	}
	var b bytes.Buffer
	_ = response.Write(&b) // a buffer does not fail
	return b.Bytes()
}

// serviceRestart is 1012 of the IANA WebSocket close code registry.
const serviceRestart ws.StatusCode = 1012

// closeCode is never 1000, after which clients up to 1.8.12 do not reconnect.
func closeCode(closing clienterr.Closing) ws.StatusCode {
	if closing.ErrorCode == "server_stopping" {
		return serviceRestart
	}
	return max(closing.Code, ws.StatusGoingAway)
}

func httpStatus(closing clienterr.Closing) int {
	if closing.Wire.Code == http.StatusUnauthorized {
		return http.StatusForbidden
	}
	return closing.Wire.Code
}

// LastWait implements clientconn.Dialect: the client answers with a close frame.
func (*Socket) CloseTimeout() time.Duration { return clientconn.LingerTime }

// Transport implements clientconn.Dialect.
func (*Socket) TransportName() string { return "phoenix" }

// Told implements clientconn.Dialect.
func (s *Socket) CloseReason(closing clienterr.Closing) (reason string, code int) {
	if !s.upgraded.Load() && closing.Wire != nil {
		return closing.Wire.Description, httpStatus(closing)
	}
	return cmp.Or(closing.Err, closing.Reason), int(closeCode(closing))
}

// SubEnded implements clientconn.Dialect: access was lost, which closes the channel for good.
func (s *Socket) SubscriptionEnded(sub *clientconn.Subscription, _ clienterr.Refusal) {
	if ch := s.channel(topicPrefix + string(sub.Conversation())); ch != nil {
		ch.endIfOwns(sub)
	}
}

func (s *Socket) channel(topic string) *channel {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.channels[topic]
}
