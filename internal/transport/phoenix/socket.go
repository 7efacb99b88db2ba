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
	rosters rosters
}

// New makes an endpoint whose sockets are clients of the hub.
func New(deps Deps, opts Options) *Endpoint {
	return &Endpoint{
		deps: deps, opts: opts,
		ws: websocket.Options{
			MaxFrameBytes: int64(opts.MaxMessageBytes), MaxInflatedBytes: opts.MaxMessageBytes,
			Frames: opts.Frames, PingInterval: opts.PingInterval, PongTimeout: opts.PongTimeout,
		},
		rosters: rosters{fanout: deps.Fanout, members: deps.Members, open: map[status.ConversationID]*roster{}},
	}
}

// Socket is a client that speaks the Phoenix Channels protocol.
type Socket struct {
	clientconn.Browser
	endpoint *Endpoint
	format   format
	upgraded atomic.Bool

	// Used by the socket's goroutine alone.
	handshake Handshake
	ws        websocket.Conn
	message   []byte // received so far
	throttle  throttle

	lanes lanes

	mu       sync.Mutex          // guards what follows
	channels map[string]*channel // by topic; includes those that are joining
	refusals refusals
}

// Socket makes a socket of a connection, of which in has read the request. Nothing is
// written before the login: a client that is accepted and then closed retries after 10 ms.
func (e *Endpoint) Socket(conn net.Conn, in *readbuf.Reader, hs Handshake, remote netip.AddrPort, slot clientconn.Slot) *Socket {
	s := &Socket{endpoint: e, format: hs.format, handshake: hs, channels: map[string]*channel{}}
	s.Init(e.deps.Hub, conn, remote, slot, s)
	s.Outbox().Hold()
	s.ws.Init(&s.Browser, in, hs.ws, &e.ws, s)
	if s.ws.Deflates() {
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
	s.ws.LoggedIn()
	return nil
}

// finish waits for running requests and stops all deliveries. It leaves the subscriptions to
// the session, which remembers them so that a reconnect restores them for free.
func (s *Socket) finish(err error) *clienterr.Closing {
	why := websocket.Ending(err)
	if s.lanes.busy() {
		s.Close(*why) // cancels them
	}
	s.lanes.wait()
	s.mu.Lock()
	channels := s.channels
	s.channels = nil
	s.mu.Unlock()
	for _, ch := range channels {
		ch.detach()
	}
	return why
}

// Rest implements clientconn.Dialect.
func (s *Socket) Rest(scrap []byte) (int, error) { return s.ws.Rest(scrap) }

// Last implements clientconn.Dialect: a close frame, or an HTTP error before the upgrade.
func (s *Socket) Last(why clienterr.Closing) []byte {
	if s.Outbox().Seal() {
		return websocket.AppendClose(nil, closeCode(why), why.TaggedReason())
	}
	if why.Wire == nil {
		return nil
	}
	body := why.Wire.Description + " [" + string(why.ErrorCode) + "]\n"
	response := http.Response{
		StatusCode: httpStatus(why), ProtoMajor: 1, ProtoMinor: 1, Close: true,
		Header: http.Header{"Content-Type": {"text/plain; charset=utf-8"}, "X-Content-Type-Options": {"nosniff"}},
		Body:   io.NopCloser(strings.NewReader(body)), ContentLength: int64(len(body)),
	}
	if why.RetryAfter > 0 {
		response.Header.Set("Retry-After", strconv.Itoa(why.RetryAfter))
	}
	var b bytes.Buffer
	_ = response.Write(&b) // a buffer does not fail
	return b.Bytes()
}

// serviceRestart is 1012 of the IANA WebSocket close code registry.
const serviceRestart ws.StatusCode = 1012

// closeCode is never 1000, after which clients up to 1.8.12 do not reconnect.
func closeCode(why clienterr.Closing) ws.StatusCode {
	if why.ErrorCode == "server_stopping" {
		return serviceRestart
	}
	return max(why.Code, ws.StatusGoingAway)
}

func httpStatus(why clienterr.Closing) int {
	if why.Wire.Code == http.StatusUnauthorized {
		return http.StatusForbidden
	}
	return why.Wire.Code
}

// LastWait implements clientconn.Dialect: the client answers with a close frame.
func (*Socket) LastWait() time.Duration { return clientconn.LingerTime }

// Transport implements clientconn.Dialect.
func (*Socket) Transport() string { return "phoenix" }

// Told implements clientconn.Dialect.
func (s *Socket) Told(why clienterr.Closing) (reason string, code int) {
	if !s.upgraded.Load() && why.Wire != nil {
		return why.Wire.Description, httpStatus(why)
	}
	return cmp.Or(why.Err, why.Reason), int(closeCode(why))
}

// SubEnded implements clientconn.Dialect: access was lost, which closes the channel for good.
func (s *Socket) SubEnded(sub *clientconn.Subscription, _ clienterr.Refusal) {
	if ch := s.channel(topicPrefix + string(sub.Conversation())); ch != nil {
		ch.lose(sub)
	}
}

func (s *Socket) channel(topic string) *channel {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.channels[topic]
}
