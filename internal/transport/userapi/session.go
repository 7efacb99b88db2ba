// Package userapi serves the HTTP requests of users that have a finite reply: a conversation's
// state, its history and its runs. Package gateway routes and admits them; package sse serves the
// requests that stream events.
//
// While a request is in progress it is a client session, so it has the login, grant, limits and
// audit of a WebSocket, and a kick or a revocation ends it. The connection stays with net/http and
// can carry the next request.
package userapi

import (
	"bytes"
	"cmp"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/status"
)

// chunkBytes is how much of a reply is queued at a time. A whole reply may exceed the send queue.
const chunkBytes = 32 << 10

// minQueueBytes lets the send queue hold a batch of history that strictjson.OneLine has
// lengthened, whatever limits.queue is. A socket's queue can be smaller, because the kernel takes
// most of a batch directly.
const minQueueBytes = 1 << 20

// Operation serves a request whose user has logged in. It returns an error for the client, or one
// made by clienterr.End.
type Operation func(*Session) error

// Endpoint serves requests as sessions of a hub.
type Endpoint struct {
	Hub    *clientconn.Hub
	Logger *slog.Logger
}

// Session is the client session of one request. It implements clientconn.Transport.
type Session struct {
	clientconn.Session
	clientconn.HTTPTransport
	request    *httpapi.Request
	token      string
	operation  Operation
	logger     *slog.Logger
	response   *response
	started    atomic.Bool
	incomplete atomic.Bool // a streamedReply has begun, and has not ended
	failure    error       // the reply, if none has begun; set by EncodeClose
}

// Serve logs the user in with token, which may be empty, and runs the operation. It releases slot.
func (e Endpoint) Serve(r *httpapi.Request, remote netip.AddrPort, slot clientconn.Slot, token string, op Operation) error {
	s := &Session{request: r, token: token, operation: op, logger: e.Logger, response: newResponse(r), failure: errInterrupted}
	s.Init(e.Hub, s.response, remote, slot, s)
	s.Outbox().Hold()
	s.Outbox().AllowAtLeast(minQueueBytes)
	defer httpconn.OnShutdown(r.Request, func() { s.Close(clienterr.CloseStopping()) })()
	if !e.Hub.ServeAndWait(&s.Session) {
		slot.Release()
		return &httpapi.Error{Err: clienterr.CloseStopping().HTTPError, RetryAfter: clienterr.UpgradeStopping().RetryAfter}
	}
	if s.response.hasStarted() {
		if s.incomplete.Load() {
			panic(http.ErrAbortHandler) // the client must not take a part for the whole
		}
		return nil
	}
	return s.failure
}

// Run implements clientconn.Transport.
func (s *Session) Run() *clienterr.CloseReason {
	err := s.LogInWithBearer(s.token, "http")
	if err == nil {
		s.request.Authenticated = true
		err = s.operation(s)
	}
	return new(clientconn.ClosingFor(err))
}

// begin starts a successful response, unless one has begun or the session has ended. It is safe
// to call from any goroutine.
func (s *Session) begin() {
	if !s.started.Swap(true) {
		s.Outbox().Begin(nil)
	}
}

// reply sends a JSON text, and returns when it is written or the session has ended.
func (s *Session) reply(content []byte) error {
	content = append(content, '\n')
	s.response.setContent(contentJSON, len(content))
	s.send(content) // Content-Length shows whether the reply is complete
	return nil
}

// send keeps content, and reports whether it was written before the session ended.
func (s *Session) send(content []byte) bool {
	for chunk := range slices.Chunk(content, chunkBytes) {
		s.Outbox().Put(chunk)
		s.begin()
		s.Outbox().WaitDrained(s.Context())
		if s.Context().Err() != nil {
			return false
		}
	}
	return true
}

// streamedReply writes a JSON text of unknown length.
type streamedReply Session

func (w *streamedReply) Write(p []byte) (int, error) {
	s := (*Session)(w)
	if !s.incomplete.Swap(true) {
		s.response.setContent(contentJSON, unknownLength)
	}
	if !s.send(bytes.Clone(p)) {
		return 0, clienterr.End(clienterr.CloseNormal())
	}
	return len(p), nil
}

// EncodeClose implements clientconn.Transport. It returns the last line of a history that has begun.
func (s *Session) EncodeClose(closing clienterr.CloseReason) []byte {
	s.failure = &httpapi.Error{Err: cmp.Or(closing.HTTPError, errInterrupted), RetryAfter: closing.RetryAfter}
	switch {
	case !s.Outbox().Seal() || s.response.contentType == contentJSON:
		return nil
	case closing.HTTPError != nil:
		return append(clienterr.JSON(closing.HTTPError, closing.RetryAfter), '\n')
	}
	return closing.FinalBytes
}

var errInterrupted = status.ErrUnavailable.Withf("%s", clienterr.ReasonUnavailable)

// SubscriptionEnded implements clientconn.Transport. A request has no subscriptions.
func (*Session) SubscriptionEnded(*clientconn.Subscription, clienterr.Refusal) {}

// DrainInput implements clientconn.Transport. Further input belongs to net/http.
func (*Session) DrainInput([]byte) (int, error) { return 0, io.EOF }
