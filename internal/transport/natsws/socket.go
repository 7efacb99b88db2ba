package natsws

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/readbuf"
	"github.com/statuswire/statuswire/internal/transport/websocket"
	"github.com/statuswire/statuswire/status"
)

// Options are the settings of an Endpoint. All are required.
type Options struct {
	MaxControlLineBytes int // of an operation's line, CONNECT with its token included
	MaxPayloadBytes     int // that a browser may publish at once; a grant may lower it
	// Operations and Frames are how many of each a browser may send a second; of the
	// frames those that bring no operation.
	Operations, Frames limit.Rule
	ConnectTimeout     time.Duration // from the upgrade to a whole CONNECT
	PingInterval       time.Duration // how often an idle browser gets a ping
	PongTimeout        time.Duration // how long it may take to answer
	Logger             *slog.Logger
}

// maxPublishBytes is the largest payload of any request: a fresh token may be
// larger than all else.
func (o Options) maxPublishBytes() int { return max(o.MaxPayloadBytes, o.MaxControlLineBytes) }

// websocket returns the settings for reading frames.
func (o Options) websocket() websocket.Options {
	operation := o.MaxControlLineBytes + o.maxPublishBytes()
	// What one second's operations may have at most. Frames are read in pieces, so this
	// bounds no memory; a client that announces more is told before it sends that.
	frame := int64(operation) * int64(o.Operations.Value)
	if o.Operations.Value < 0 { // no limit
		frame = math.MaxInt64
	}
	return websocket.Options{
		MaxFrameBytes:    frame,
		MaxInflatedBytes: 2 * operation,
		Frames:           o.Frames,
		ConnectTimeout:   o.ConnectTimeout,
		PingInterval:     o.PingInterval,
		PongTimeout:      o.PongTimeout,
	}
}

// Endpoint makes sockets of connections that were upgraded.
type Endpoint struct {
	hub         *clientconn.Hub
	opts        Options
	ws          websocket.Options
	info        []byte                          // the INFO that every browser gets, framed
	replyBudget *limit.Allowance[status.UserID] // of bytes, in what sockets answer themselves
}

// protocolVersion is the version of the NATS protocol that clients find in
// INFO; they look there for what a server can do.
const protocolVersion = "2.15.2"

// serverInfo is the INFO of the gateway: nothing of the server inside leaks.
type serverInfo struct {
	ServerID     string `json:"server_id"`
	ServerName   string `json:"server_name"`
	Version      string `json:"version"`
	Proto        int    `json:"proto"`
	Headers      bool   `json:"headers"`
	MaxPayload   int    `json:"max_payload"`
	AuthRequired bool   `json:"auth_required"`
}

// New makes an endpoint whose sockets are browsers of the hub.
func New(hub *clientconn.Hub, opts Options) (*Endpoint, error) {
	info, err := json.Marshal(serverInfo{
		ServerID:     "statuswire",
		ServerName:   "statuswire",
		Version:      protocolVersion,
		Proto:        1,
		Headers:      true,
		MaxPayload:   opts.maxPublishBytes(),
		AuthRequired: true,
	})
	if err != nil {
		return nil, err
	}
	return &Endpoint{
		hub: hub, opts: opts, ws: opts.websocket(), info: linesFrame(natsproto.AppendInfo(nil, info)),
		replyBudget: limit.NewAllowance[status.UserID](limit.ByteRate{Peak: 64 << 20, Steady: 256 << 10, Burst: 1 << 20}),
	}, nil
}

// Socket is a browser that speaks the NATS client protocol over WebSocket.
type Socket struct {
	clientconn.Session
	endpoint *Endpoint
	cookie   string // token from the cookie; "" for none
	parser   natsproto.Parser

	// Set by CONNECT.
	variant                         uint8
	verbose, pedantic, noResponders bool

	// Used by the socket's goroutine alone.
	connected bool // set by CONNECT
	ws        websocket.Conn
}

// Socket makes a socket of a connection, of which in has read the request. cookie is the
// token of the request's cookie, "" for none. Accept comes next.
func (e *Endpoint) NewSocket(conn net.Conn, in *readbuf.Reader, hs websocket.Handshake, remote netip.AddrPort, slot clientconn.Slot, cookie string) *Socket {
	s := &Socket{
		endpoint: e,
		cookie:   cookie,
		parser: natsproto.Parser{
			MaxControlLineBytes: e.opts.MaxControlLineBytes,
			MaxPayloadBytes:     e.opts.MaxPayloadBytes,
			TokenSubject:        status.GatewayToken,
			MaxTokenBytes:       e.opts.maxPublishBytes(),
			ConnectOnly:         true,
		},
	}
	s.Init(e.hub, conn, remote, slot, s)
	s.ws.Init(&s.Session, in, hs, &e.ws, s)
	return s
}

// Accept answers the handshake and sends INFO in the same write: a browser is woken once.
func (s *Socket) Accept(hs websocket.Handshake) {
	const responseBytes = 256 // enough for every response
	info := s.endpoint.info
	s.Outbox().Put(append(hs.AppendResponse(make([]byte, 0, responseBytes+len(info))), info...))
}

// Run implements clientconn.Dialect.
func (s *Socket) Run() *clienterr.Closing {
	err := s.ws.ReadAll()
	s.EndResumption()
	return s.closingFor(err)
}

// Rest implements clientconn.Dialect.
func (s *Socket) DrainInput(buf []byte) (int, error) { return s.ws.ReadRaw(buf) }

// Last implements clientconn.Dialect: a last -ERR, if there is one, and the close frame.
func (s *Socket) EncodeClose(closing clienterr.Closing) []byte {
	var b []byte
	if closing.Err != "" {
		b = linesFrame(natsproto.AppendErr(nil, closing.TaggedErr()))
	}
	return websocket.AppendClose(b, closing.Code, closing.TaggedReason())
}

// LastWait implements clientconn.Dialect: the browser answers with a close frame.
func (*Socket) CloseTimeout() time.Duration { return clientconn.LingerTime }

// Transport implements clientconn.Dialect.
func (*Socket) TransportName() string { return "websocket" }

// Told implements clientconn.Dialect.
func (*Socket) CloseReason(closing clienterr.Closing) (reason string, code int) {
	return cmp.Or(closing.Err, closing.Reason), int(closing.Code)
}

// SubEnded implements clientconn.Dialect: the rest goes on.
func (s *Socket) SubscriptionEnded(sub *clientconn.Subscription, r clienterr.Refusal) {
	s.sendErr(clienterr.SubText(sub.Subject(), sub.Queue(), r.Tagged()))
}

// send writes protocol lines.
func (s *Socket) send(lines []byte) { s.Outbox().Put(linesFrame(lines)) }

func (s *Socket) sendErr(text string) { s.send(natsproto.AppendErr(nil, text)) }

// refuseSub tells the browser that the SUB is refused, and notes it.
func (s *Socket) refuseSub(subject, queue string, r clienterr.Refusal) {
	s.sendErr(clienterr.SubText(subject, queue, r.Tagged()))
	s.RecordRefusal(subject, r)
}

// refusePub tells the browser that the PUB is refused, and notes it.
func (s *Socket) refusePub(subject string, r clienterr.Refusal) {
	s.sendErr(clienterr.PubText(subject, r.Tagged()))
	s.RecordRefusal(subject, r)
}
