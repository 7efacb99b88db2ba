package httpconn

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/transport/sendqueue"
)

// WriteTimeout is how long a client may take to read a response whose handler sets no deadline.
const WriteTimeout = 30 * time.Second

// mountedWriter makes the ResponseWriter of another program behave as that of our own listener,
// whatever its HTTP version, timeouts and middleware.
type mountedWriter struct {
	http.ResponseWriter
	control *http.ResponseController
	request *http.Request
	log     *slog.Logger

	conn   *Conn    // set once the request is admitted
	stream net.Conn // if Hijack has returned a pipe, its other end

	isCompressed bool // by middleware
	isError      bool

	hasDeadline atomic.Bool
	// mu guards finished, and is held while a deadline is set. In HTTP/2, that panics once the
	// handler has returned.
	mu       sync.Mutex
	finished bool
}

func newMountedWriter(w http.ResponseWriter, r *http.Request, log *slog.Logger) *mountedWriter {
	m := &mountedWriter{ResponseWriter: w, control: http.NewResponseController(w), request: r, log: log}
	m.isCompressed = middlewareCompresses(w.Header())
	_ = m.control.SetWriteDeadline(time.Time{}) // in HTTP/2, the program's timeout would abort a long poll
	return m
}

func (w *mountedWriter) finish() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finished = true
}

// Unwrap is for http.ResponseController.
func (w *mountedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *mountedWriter) WriteHeader(code int) {
	if w.request.ProtoMajor > 1 {
		w.Header().Del("Connection") // the connection also carries the program's own requests
	}
	if w.isCompressed {
		w.Header().Del("Content-Length")
	}
	w.isError = code >= http.StatusBadRequest
	w.ResponseWriter.WriteHeader(code)
}

func (w *mountedWriter) Write(p []byte) (int, error) {
	if !w.hasDeadline.Load() {
		_ = w.SetWriteDeadline(time.Now().Add(WriteTimeout))
	}
	return w.ResponseWriter.Write(p)
}

// FlushError is for http.ResponseController. A finite response is complete without a flush.
func (w *mountedWriter) FlushError() error {
	if w.isCompressed && w.isError { // Gin sends errors uncompressed, but its flush appends gzip's header
		return nil
	}
	return unlessUnsupported(w.control.Flush())
}

// SetWriteDeadline is for http.ResponseController.
func (w *mountedWriter) SetWriteDeadline(t time.Time) error {
	w.hasDeadline.Store(true)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.finished {
		return net.ErrClosed
	}
	return unlessUnsupported(w.control.SetWriteDeadline(t))
}

func unlessUnsupported(err error) error {
	if errors.Is(err, http.ErrNotSupported) {
		return nil
	}
	return err
}

// Hijack implements http.Hijacker. Where that is impossible, as in HTTP/2, an event stream gets a
// pipe instead, and relay sends the response that is written to it.
func (w *mountedWriter) Hijack() (conn net.Conn, rw *bufio.ReadWriter, err error) {
	err = http.ErrNotSupported
	if w.request.ProtoMajor == 1 { // some middleware would panic otherwise
		conn, rw, err = w.control.Hijack()
	}
	switch {
	case err == nil:
		conn = adopt(conn)
		w.Header().Del("Content-Encoding") // the response bypasses the middleware that has set it
	case errors.Is(err, http.ErrNotSupported) && w.request.Header.Get("Upgrade") == "" && canFlush(w.ResponseWriter):
		conn, w.stream = net.Pipe()
		rw = bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn))
	default:
		w.log.Error("cannot take over the connection of a client: give each middleware's ResponseWriter an Unwrap method, and do not use http.TimeoutHandler here", "error", err)
		return nil, nil, err
	}
	w.conn.hijackRequest()
	return conn, rw, nil
}

func canFlush(w http.ResponseWriter) bool {
	switch w := w.(type) {
	case http.Flusher, interface{ FlushError() error }:
		return true
	case interface{ Unwrap() http.ResponseWriter }:
		return canFlush(w.Unwrap())
	}
	return false
}

// relay sends the HTTP/1.1 response from stream, until that or the request ends. It also ends with
// host, because http.Server.Shutdown waits for it.
func (w *mountedWriter) relay(host context.Context) {
	hangUp := func() { _ = w.stream.Close() }
	defer hangUp()
	defer context.AfterFunc(host, hangUp)()
	defer context.AfterFunc(w.request.Context(), hangUp)()
	response, err := http.ReadResponse(bufio.NewReader(w.stream), nil)
	if err != nil {
		panic(http.ErrAbortHandler) // unlike an error status, this makes an EventSource reconnect
	}
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	_, _ = io.CopyBuffer(flushingWriter{w}, response.Body, make([]byte, 4<<10))
}

// flushingWriter sends each write at once. It has no deadline between writes, because in HTTP/2 that
// would abort an idle stream.
type flushingWriter struct{ to *mountedWriter }

func (w flushingWriter) Write(p []byte) (int, error) {
	_ = w.to.SetWriteDeadline(time.Now().Add(WriteTimeout))
	n, err := w.to.Write(p)
	if err != nil {
		return n, err
	}
	return n, errors.Join(w.to.FlushError(), w.to.SetWriteDeadline(time.Time{}))
}

// adopt prepares a connection of the other program for a session.
func adopt(conn net.Conn) net.Conn {
	encrypted, isTLS := conn.(*tls.Conn)
	tcp, isTCP := findLayer[*net.TCPConn](conn)
	if !isTLS || !isTCP {
		return conn
	}
	sendqueue.LimitUnsent(tcp)
	return foreignTLS{encrypted, tcp}
}

// foreignTLS is a TLS connection that tlsconn has not created.
type foreignTLS struct {
	*tls.Conn
	tcp *net.TCPConn
}

// Close does not wait for the client, as tls.Conn.Close may.
func (c foreignTLS) Close() error { return c.NetConn().Close() }

// SetLinger lets the session reset the connection of a client that reads too slowly.
func (c foreignTLS) SetLinger(seconds int) error { return c.tcp.SetLinger(seconds) }
