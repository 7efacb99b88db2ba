package websocket

import (
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/readbuf"
)

// Options are the settings that the connections of one transport share. All are required.
type Options struct {
	MaxFrameBytes    int64         // of a data frame's payload
	MaxInflatedBytes int           // of a compressed message, after inflating it
	Frames           limit.Rule    // frames a second that bring no operation
	ConnectTimeout   time.Duration // from the upgrade to Conn.LoggedIn
	PingInterval     time.Duration // how often an idle client gets a ping
	PongTimeout      time.Duration // how long it may take to answer
}

// Handler receives a client's data messages. An error ends the connection.
type Handler interface {
	// MessagePart handles the next bytes of a message, which are valid during the call only.
	MessagePart(part []byte) error
	// MessageEnd follows the last part.
	MessageEnd(isText bool) error
}

// Conn reads one client's frames. It is a field of a transport's socket, and belongs to
// that socket's goroutine.
type Conn struct {
	session *clientconn.Session
	in      *readbuf.Reader
	opts    *Options
	handler Handler

	started     time.Time
	pingedAt    time.Time
	emptyFrames limit.FrameMeter // frames that brought no operation
	text        utf8Validator
	compressed  *compressedMessage // nil except while one arrives

	deflates     bool // permessage-deflate was negotiated; set by Init
	loggedIn     bool
	fragmented   bool // a message has begun and not ended
	isText       bool // that message, or the last one
	awaitingPong bool // a ping is unanswered
	hasOperation bool // the current frame has brought an operation
}

// Init makes the zero value ready to read from in, which has read the request.
func (c *Conn) Init(session *clientconn.Session, in *readbuf.Reader, hs Handshake, opts *Options, h Handler) {
	c.session, c.in, c.opts, c.handler = session, in, opts, h
	c.deflates = hs.extensions != ""
}

// LoggedIn ends Options.ConnectTimeout: from now on a silent client is pinged.
func (c *Conn) SetLoggedIn() { c.loggedIn = true }

// Operated notes that the current frame has brought an operation, which the transport
// counts. Other frames count against Options.Frames.
func (c *Conn) RecordOperation() { c.hasOperation = true }

// Rest reads raw bytes after ReadAll has returned.
func (c *Conn) ReadRaw(buf []byte) (int, error) { return c.in.Read(buf) }

// Ending returns how to close a connection whose ReadAll has returned err.
func ClosingFor(err error) *clienterr.Closing {
	if end, ok := errors.AsType[*clienterr.EndError](err); ok {
		return &end.Closing
	}
	done := clienterr.CloseDone() // the connection is gone
	return &done
}
