package websocket

import (
	"errors"
	"time"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
)

// Options are the settings that the connections of one transport share. All are required.
type Options struct {
	MaxFrameBytes    int64         // limit on a data frame's payload
	MaxInflatedBytes int           // limit on a compressed message after inflating it
	Frames           limit.Rule    // limit on frames per second that carry no operation
	ConnectTimeout   time.Duration // from the upgrade to Conn.SetLoggedIn
	PingInterval     time.Duration // how often an idle client is pinged
	PongTimeout      time.Duration // how long it may take to respond
}

// Handler receives a client's data messages. An error ends the connection.
type Handler interface {
	// MessagePart handles the next bytes of a message, which are valid during the call only.
	MessagePart(part []byte) error
	// MessageEnd follows the last part.
	MessageEnd(isText bool) error
}

// ControlHandler receives the control frames that show how much a client has read.
type ControlHandler interface {
	// Pong reports whether the handler has asked for this pong, which is then not rate-limited.
	Pong(payload []byte) (requested bool)
	// CloseReceived handles the client's close frame.
	CloseReceived(reason string)
}

// CloseEchoTimeout is how long a Conn with a ControlHandler reads on once its session is closing.
const CloseEchoTimeout = 2 * time.Second

// probe is the ping within long transfers, whose pongs show that a slow client is alive.
var probe = sendqueue.Probe{Frame: AppendFrame(nil, ws.OpPing, nil)}

// closeWatch is the state of a Conn that has a ControlHandler.
type closeWatch struct {
	ControlHandler
	deadline time.Time // zero until the session is closing
}

// Conn reads one client's frames. It is a field of a transport's socket, and belongs to
// that socket's goroutine.
type Conn struct {
	session *clientconn.Session
	in      *ReadBuffer
	opts    *Options
	handler Handler
	control *closeWatch // may be nil

	started     time.Time
	pingedAt    time.Time
	emptyFrames limit.FrameMeter // counts frames that carry no operation
	text        utf8Validator
	compressed  *compressedMessage // non-nil only while receiving a compressed message

	deflates     bool // permessage-deflate was negotiated; set by Init
	loggedIn     bool
	fragmented   bool // a fragmented message is in progress
	isText       bool // the current or last message is text
	awaitingPong bool
	hasOperation bool // the current frame carried an operation
}

// Init initializes a zero Conn. in is the reader that read the upgrade request.
func (c *Conn) Init(session *clientconn.Session, in *ReadBuffer, hs Handshake, opts *Options, h Handler) {
	c.session = session
	c.in = in
	c.opts = opts
	c.handler = h
	c.deflates = hs.extensions != ""
	session.Outbox().SetProbe(&probe)
}

// SetControlHandler passes pongs and the close frame to h. When the server closes the session,
// ReadAll then continues up to the client's close frame.
func (c *Conn) SetControlHandler(h ControlHandler) { c.control = &closeWatch{ControlHandler: h} }

// SetLoggedIn cancels Options.ConnectTimeout. From then on, a silent client is pinged.
func (c *Conn) SetLoggedIn() { c.loggedIn = true }

// RecordOperation records that the current frame carried an operation, which the transport
// rate-limits. Other frames count against Options.Frames.
func (c *Conn) RecordOperation() { c.hasOperation = true }

// ReadRaw reads raw bytes after ReadAll has returned.
func (c *Conn) ReadRaw(buf []byte) (int, error) { return c.in.Read(buf) }

// ClosingFor converts an error from ReadAll to the reason for closing the connection.
func ClosingFor(err error) *clienterr.CloseReason {
	if end, ok := errors.AsType[*clienterr.EndError](err); ok {
		return &end.CloseReason
	}
	done := clienterr.CloseNormal() // the connection is gone
	return &done
}
