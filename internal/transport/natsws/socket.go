package natsws

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/websocket"
	"github.com/statuswire/statuswire/status"
)

// Options are the settings of an Endpoint. All are required.
type Options struct {
	MaxControlLineBytes int // limit on a protocol line, including CONNECT with its token
	MaxPayloadBytes     int // limit on a published payload; a grant may lower it
	// Operations limits a client's operations per second. Frames limits its frames per second
	// that carry no operation.
	Operations, Frames limit.Rule
	ConnectTimeout     time.Duration // from the upgrade to a complete CONNECT
	PingInterval       time.Duration // how often an idle client is pinged
	PongTimeout        time.Duration // how long it may take to respond
	AccessClaim        string        // see gateway.Deps
	Logger             *slog.Logger
}

// maxPublishBytes returns the largest payload of any request. A token refresh may exceed
// MaxPayloadBytes.
func (o Options) maxPublishBytes() int { return max(o.MaxPayloadBytes, o.MaxControlLineBytes) }

// websocket returns the settings for reading frames.
func (o Options) websocket() websocket.Options {
	operation := o.MaxControlLineBytes + o.maxPublishBytes()
	// A frame may hold at most one second's worth of operations. Frames are read incrementally,
	// so this is not a memory limit; it rejects an oversized frame before its payload is sent.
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

// Endpoint creates sockets from upgraded connections.
type Endpoint struct {
	hub         *clientconn.Hub
	opts        Options
	ws          websocket.Options
	info        []byte                          // the framed INFO sent to every client
	replyBudget *limit.Allowance[status.UserID] // per-user byte budget for sendReply
}

// protocolVersion is the server version reported in INFO. Clients use it for feature detection.
const protocolVersion = "2.15.2"

// serverInfo is the gateway's INFO. It reveals nothing about the embedded server.
type serverInfo struct {
	ServerID     string `json:"server_id"`
	ServerName   string `json:"server_name"`
	Version      string `json:"version"`
	Proto        int    `json:"proto"`
	Headers      bool   `json:"headers"`
	MaxPayload   int    `json:"max_payload"`
	AuthRequired bool   `json:"auth_required"`
	SubAfter     bool   `json:"sub_after"` // SUB accepts a position; see resume.go
	TokenAccess  bool   `json:"token_access,omitempty"`
	AccessClaim  string `json:"access_claim,omitempty"`
}

// New creates an endpoint whose sockets are sessions of hub.
func New(hub *clientconn.Hub, opts Options) (*Endpoint, error) {
	info, err := json.Marshal(serverInfo{
		ServerID:     "statuswire",
		ServerName:   "statuswire",
		Version:      protocolVersion,
		Proto:        1,
		Headers:      true,
		MaxPayload:   opts.maxPublishBytes(),
		AuthRequired: true,
		SubAfter:     true,
		TokenAccess:  opts.AccessClaim != "",
		AccessClaim:  opts.AccessClaim,
	})
	if err != nil {
		return nil, err
	}
	return &Endpoint{
		hub: hub, opts: opts, ws: opts.websocket(), info: linesFrame(natsproto.AppendInfo(nil, info)),
		replyBudget: limit.NewAllowance[status.UserID](limit.ByteRate{Peak: 64 << 20, Steady: 256 << 10, Burst: 1 << 20}),
	}, nil
}

// Socket is a client session that uses the NATS client protocol over WebSocket.
type Socket struct {
	clientconn.Session
	endpoint *Endpoint
	cookie   string // token from the cookie; "" for none
	parser   natsproto.Parser

	// Set by CONNECT.
	variant                         uint8
	verbose, pedantic, noResponders bool
	splitsReplies                   bool
	takesEpochs                     bool // the client understands the notice of a new epoch
	keepsEpoch                      bool // the client would take a new epoch for a reset

	// Used only by the socket's goroutine.
	text         livetext.Option
	queryProblem string // why the URL is invalid, if it is
	connected    bool   // set by CONNECT
	ws           websocket.Conn
}

// NewSocket creates a socket for conn. in is the reader that read the upgrade request. cookie
// is the token from the request's cookie, or "". Call Accept next.
func (e *Endpoint) NewSocket(conn net.Conn, in *websocket.ReadBuffer, hs websocket.Handshake, remote netip.AddrPort, slot clientconn.Slot, cookie string) *Socket {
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

// Accept sends the handshake response and INFO in a single write, so that the client wakes up
// only once.
func (s *Socket) Accept(hs websocket.Handshake) {
	const responseBytes = 256 // enough for every response
	info := s.endpoint.info
	s.Outbox().Put(append(hs.AppendResponse(make([]byte, 0, responseBytes+len(info))), info...))
}

// Run implements clientconn.Transport.
func (s *Socket) Run() *clienterr.CloseReason {
	err := s.ws.ReadAll()
	s.EndResumption()
	return s.closingFor(err)
}

// DrainInput implements clientconn.Transport.
func (s *Socket) DrainInput(buf []byte) (int, error) { return s.ws.ReadRaw(buf) }

// EncodeClose implements clientconn.Transport. It returns the final -ERR, if any, and the close
// frame.
func (s *Socket) EncodeClose(closing clienterr.CloseReason) []byte {
	var b []byte
	if closing.Err != "" {
		b = linesFrame(natsproto.AppendErr(nil, closing.TaggedErr()))
	}
	return websocket.AppendClose(b, closing.Code, closing.TaggedReason())
}

// CloseTimeout implements clientconn.Transport. It allows time for the client's close frame.
func (*Socket) CloseTimeout() time.Duration { return clientconn.LingerTime }

// TransportName implements clientconn.Transport.
func (*Socket) TransportName() string { return "websocket" }

// CloseReason implements clientconn.Transport.
func (*Socket) CloseReason(closing clienterr.CloseReason) (reason string, code int) {
	return cmp.Or(closing.Err, closing.Reason), int(closing.Code)
}

// SubscriptionEnded implements clientconn.Transport. It sends an -ERR and leaves the socket
// open.
func (s *Socket) SubscriptionEnded(sub *clientconn.Subscription, r clienterr.Refusal) {
	s.sendErr(clienterr.SubText(sub.Subject(), sub.Queue(), r.Tagged()))
}

// send writes protocol lines.
func (s *Socket) send(lines []byte) { s.Outbox().Put(linesFrame(lines)) }

func (s *Socket) sendErr(text string) { s.send(natsproto.AppendErr(nil, text)) }

// refuseSub sends an -ERR for a refused SUB and records the refusal.
func (s *Socket) refuseSub(subject, queue string, r clienterr.Refusal) {
	s.sendErr(r.SubText(subject, queue))
	s.RecordRefusal(subject, r)
}

// refusePub sends an -ERR for a refused PUB and records the refusal.
func (s *Socket) refusePub(subject string, r clienterr.Refusal) {
	s.sendErr(r.PubText(subject))
	s.RecordRefusal(subject, r)
}
