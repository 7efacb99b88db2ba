package sse

import (
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/status"
)

// Options are the settings of an Endpoint. All are required.
type Options struct {
	PingInterval time.Duration // longest interval between heartbeats
	PongTimeout  time.Duration // how long the peer's TCP stack may take to acknowledge
	Logger       *slog.Logger
}

// Endpoint creates streams.
type Endpoint struct {
	hub    *clientconn.Hub
	fanout *fanout.Fanout
	opts   Options
}

// New creates an endpoint whose streams are sessions of hub.
func New(hub *clientconn.Hub, f *fanout.Fanout, opts Options) *Endpoint {
	return &Endpoint{hub: hub, fanout: f, opts: opts}
}

// Stream is a session that serves one request for events. It owns its connection, which net/http
// has handed over.
type Stream struct {
	clientconn.Session
	clientconn.HTTPTransport
	endpoint *Endpoint
	token    string      // "" for none
	header   http.Header // for the response, successful or not
	source   Source
	framing  framing

	isEventSource    bool
	resumesAt        string // the request's Last-Event-ID
	heartbeatIsEvent bool   // set by Source.open
}

// Source produces the events of a stream. Its methods run on the stream's goroutine.
type Source interface {
	// open authorizes the logged-in user and begins the response. The error is made by
	// clienterr.End.
	open(s *Stream) error
	// serve runs after a successful open until the stream ends, and returns why it ended.
	serve(s *Stream) clienterr.CloseReason
	// release frees what open acquired. It is also called if open failed or never ran.
	release(s *Stream)
}

// Serve takes over the request's connection and starts a stream on it. token may be empty. If
// Serve returns an error, the caller must release slot.
func (e *Endpoint) Serve(r *httpapi.Request, remote netip.AddrPort, slot clientconn.Slot, token string, source Source) error {
	hijacker, ok := r.Writer.(http.Hijacker)
	if !ok {
		return httpapi.Errorf(http.StatusHTTPVersionNotSupported, "%s is not supported: configure the proxy to use HTTP/1.1", r.Proto)
	}
	conn, _, err := hijacker.Hijack()
	if err != nil {
		return status.ErrUnavailable.Withf("%s", clienterr.ReasonUnavailable)
	}
	conn = httpconn.Unwrap(conn)
	_ = conn.SetDeadline(time.Time{})
	s := &Stream{endpoint: e, token: token, header: r.Writer.Header().Clone(), source: source, framing: chunked}
	s.isEventSource = r.Header.Get("Accept") == "text/event-stream"
	s.resumesAt = r.Header.Get(lastEventID)
	if !r.ProtoAtLeast(1, 1) {
		s.framing = untilClose
	}
	s.Init(e.hub, conn, remote, slot, s)
	s.Outbox().Hold()
	setUserTimeout(conn, e.opts.PingInterval+e.opts.PongTimeout)
	if !e.hub.Serve(&s.Session) {
		slot.Release()
		_ = conn.Close()
	}
	return nil
}

// Run implements clientconn.Transport.
func (s *Stream) Run() *clienterr.CloseReason {
	defer s.source.release(s)
	err := s.LogInWithBearer(s.token, "sse")
	if err == nil {
		err = s.source.open(s)
	}
	if err != nil {
		return new(clientconn.ClosingFor(err))
	}
	if !s.stopsAtHTTPError() { // such as a proxy's
		s.SetReconnects()
	}
	return new(s.source.serve(s))
}

// begin starts the response with first, followed by the events that are already queued. It fails
// if the stream has ended meanwhile.
func (s *Stream) begin(first []byte) error {
	if !s.Outbox().Begin(s.response(s.framing.frame(first, 0))) {
		return clienterr.End(clienterr.CloseNormal())
	}
	return nil
}

// refuse returns the error that ends a stream whose subscription is refused.
func (s *Stream) refuse(subject string, r clienterr.Refusal) error {
	s.RecordRefusal(subject, r)
	return clienterr.End(clienterr.CloseRefused(r))
}

// stopsAtHTTPError is true for an EventSource without the manual's code, which opens a new stream.
func (s *Stream) stopsAtHTTPError() bool { return s.isEventSource && !s.heartbeatIsEvent }

// response returns the head of a successful response, followed by the start of its body.
func (s *Stream) response(body []byte) []byte {
	h := s.header.Clone()
	httpapi.SetStreamHeaders(h, "text/event-stream; charset=utf-8")
	if s.framing == chunked {
		h.Set("Transfer-Encoding", "chunked")
	}
	return httpapi.RawResponse(http.StatusOK, h, body)
}

// EncodeClose implements clientconn.Transport. It returns a whole error response if none has begun, and
// otherwise an error event with a delay. EventSource reconnects after that delay, and then gets a
// permanent error as an HTTP status. It stops at any such status, so it gets an outage as an event.
func (s *Stream) EncodeClose(closing clienterr.CloseReason) []byte {
	switch started := s.Outbox().Seal(); {
	case started && closing.HTTPError == nil:
		return s.framing.end(nil)
	case closing.HTTPError == nil:
		return nil
	case started:
		return s.framing.end(appendError(nil, closing))
	case s.stopsAtHTTPError() && closing.HTTPError.Code == http.StatusServiceUnavailable:
		position := []byte("id: " + s.resumesAt + "\n") // by the standard, a new stream's event without an id clears it
		return s.response(s.framing.end(appendError(position, closing)))
	}
	h := s.header.Clone()
	body := append((&httpapi.Error{Err: closing.HTTPError, RetryAfter: closing.RetryAfter}).Encode(h), '\n')
	h.Set("Content-Length", strconv.Itoa(len(body)))
	return httpapi.RawResponse(closing.HTTPError.Code, h, body)
}

// appendError appends the event that ends a stream, with the delay before the client reconnects.
func appendError(b []byte, closing clienterr.CloseReason) []byte {
	delay := reconnectAfter() + time.Duration(closing.RetryAfter)*time.Second
	return appendEvent(appendRetry(b, delay), "error", strictjson.OneLine(clienterr.JSON(closing.HTTPError, closing.RetryAfter)))
}

// SubscriptionEnded implements clientconn.Transport. It closes the stream.
func (s *Stream) SubscriptionEnded(_ *clientconn.Subscription, r clienterr.Refusal) {
	s.Close(clienterr.CloseRefused(r))
}

// awaitInput reads until the read deadline. ended is true if the client has closed the connection
// or sent something, or if the stream was closed.
func (s *Stream) awaitInput() (closing clienterr.CloseReason, ended bool) {
	var buf [512]byte
	n, err := s.Conn().Read(buf[:])
	switch {
	case n > 0:
		return clienterr.CloseUnexpectedInput(), true
	case !errors.Is(err, os.ErrDeadlineExceeded) || s.IsClosing():
		return clienterr.CloseNormal(), true
	}
	return clienterr.CloseReason{}, false
}

// DrainInput implements clientconn.Transport.
func (s *Stream) DrainInput(buf []byte) (int, error) { return s.Conn().Read(buf) }

// subscription returns a new, unregistered subscription of the stream.
func (s *Stream) subscription(subject, sid string) *clientconn.Subscription {
	sub := &clientconn.Subscription{}
	sub.Init(&s.Session, subject, "", sid)
	return sub
}
