package phoenix

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/websocket"
	"github.com/statuswire/statuswire/status"
)

// Deps holds the components that an Endpoint depends on.
type Deps struct {
	Hub       *clientconn.Hub
	Fanout    *fanout.Fanout
	Directory access.Directory
	// Checkpoints keeps channels for the next socket. If it is nil, that starts with none.
	Checkpoints *checkpoint.Store
	// Members lists the users present in a conversation. It must not block. If it is nil, the
	// list is empty.
	Members func(status.ConversationID) []presence.Member
}

// Options holds the settings of an Endpoint. All are required except the booleans.
type Options struct {
	QueryToken      bool          // accept the token in the query parameter token
	Compression     bool          // accept permessage-deflate
	MaxMessageBytes int           // limit on a client's message after decompression
	Frames          limit.Rule    // limit on frames per second that complete no message
	PingInterval    time.Duration // how often an idle client is pinged
	PongTimeout     time.Duration // how long it may take to respond
	AckInterval     time.Duration // from a delivery to the ping that confirms it
}

// Endpoint creates sockets. It is safe for concurrent use.
type Endpoint struct {
	deps    Deps
	opts    Options
	ws      websocket.Options
	rosters rosterSet
}

// New creates an endpoint whose sockets are sessions of the hub.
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

// Socket is a client session that uses the Phoenix Channels protocol.
type Socket struct {
	clientconn.Session
	endpoint *Endpoint
	format   format
	upgraded atomic.Bool

	// Used only by the socket's goroutine.
	handshake Handshake
	ws        websocket.Conn
	message   []byte // the message received so far
	throttle  throttle

	requests   topicQueue
	resumption resumption

	mu       sync.Mutex          // guards the fields below
	channels map[string]*channel // by topic; includes those that are joining
	refusals refusalCache
}

// NewSocket creates a socket for conn. in is the reader that read the upgrade request. Nothing
// is written before the login succeeds, because a Phoenix client that is accepted and then
// closed retries after only 10 ms.
func (e *Endpoint) NewSocket(conn net.Conn, in *websocket.ReadBuffer, hs Handshake, remote netip.AddrPort, slot clientconn.Slot) *Socket {
	s := &Socket{endpoint: e, format: hs.format, handshake: hs, channels: map[string]*channel{}}
	s.Init(e.deps.Hub, conn, remote, slot, s)
	s.Outbox().Hold()
	s.ws.Init(&s.Session, in, hs.ws, &e.ws, s)
	s.resumption.socket = s
	s.resumption.window.Policy = &replayPolicy
	s.ws.SetControlHandler(&s.resumption)
	if s.ws.IsCompressed() {
		s.format |= formatDeflate
	}
	return s
}

// Run implements clientconn.Transport.
func (s *Socket) Run() *clienterr.CloseReason {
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
		return clienterr.End(clienterr.CloseNormal())
	}
	s.upgraded.Store(true)
	s.ws.SetLoggedIn()
	s.SetReconnects()
	s.resumption.begin(s.handshake.client)
	return nil
}

// finish waits for running requests and stops all deliveries. It leaves the subscriptions to
// the session, which records them so that restoring them after a reconnect is not counted as a
// change.
func (s *Socket) finish(err error) *clienterr.CloseReason {
	closing := websocket.ClosingFor(err)
	if s.requests.isBusy() {
		s.Close(*closing) // cancels the running requests
	}
	s.requests.wait()
	s.resumption.end()
	s.mu.Lock()
	channels := s.channels
	s.channels = nil
	s.mu.Unlock()
	for _, ch := range channels {
		ch.detach()
	}
	return closing
}

// DrainInput implements clientconn.Transport.
func (s *Socket) DrainInput(buf []byte) (int, error) { return s.ws.ReadRaw(buf) }

// EncodeClose implements clientconn.Transport. It returns a close frame, or an HTTP error
// before the upgrade.
func (s *Socket) EncodeClose(closing clienterr.CloseReason) []byte {
	if s.Outbox().Seal() {
		s.resumption.freeze()
		return websocket.AppendClose(nil, closeCode(closing), closing.TaggedReason())
	}
	if closing.HTTPError == nil {
		return nil
	}
	body := closing.HTTPError.Description + " [" + string(closing.ErrorCode) + "]\n"
	h := http.Header{"Content-Type": {"text/plain; charset=utf-8"}, "X-Content-Type-Options": {"nosniff"}, "Content-Length": {strconv.Itoa(len(body))}}
	if closing.RetryAfter > 0 {
		h.Set("Retry-After", strconv.Itoa(closing.RetryAfter))
	}
	return httpapi.RawResponse(httpStatus(closing), h, []byte(body))
}

// serviceRestart is close code 1012 in the IANA WebSocket registry.
const serviceRestart ws.StatusCode = 1012

// closeCode returns the WebSocket close code. It is never 1000, after which clients up to
// 1.8.12 do not reconnect.
func closeCode(closing clienterr.CloseReason) ws.StatusCode {
	if closing.ErrorCode == "server_stopping" {
		return serviceRestart
	}
	return max(closing.Code, ws.StatusGoingAway)
}

func httpStatus(closing clienterr.CloseReason) int {
	if closing.HTTPError.Code == http.StatusUnauthorized {
		return http.StatusForbidden
	}
	return closing.HTTPError.Code
}

// CloseTimeout implements clientconn.Transport. It allows time for the client's close frame.
func (*Socket) CloseTimeout() time.Duration { return websocket.CloseEchoTimeout }

// TransportName implements clientconn.Transport.
func (*Socket) TransportName() string { return "phoenix" }

// CloseReason implements clientconn.Transport.
func (s *Socket) CloseReason(closing clienterr.CloseReason) (reason string, code int) {
	if !s.upgraded.Load() && closing.HTTPError != nil {
		return closing.HTTPError.Description, httpStatus(closing)
	}
	return cmp.Or(closing.Err, closing.Reason), int(closeCode(closing))
}

// SubscriptionEnded implements clientconn.Transport. Access was lost, so the channel is closed
// permanently.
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
