package userapi

import (
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
)

const (
	unknownLength = -1
	contentJSON   = "application/json"
)

// response is the body of a successful response, as the net.Conn that a session's send queue
// writes to. The first write sends the headers. Closing it leaves the connection open, unless
// that interrupts a write.
type response struct {
	net.Conn // nil: a session calls only the methods below

	request *httpapi.Request
	control *http.ResponseController
	tcp     *net.TCPConn // nil if unknown

	// Set by setContent, before the response begins.
	contentType string
	length      int

	closed  atomic.Bool
	mu      sync.Mutex // held during a write; guards started
	started bool
}

func newResponse(r *httpapi.Request) *response {
	w := &response{request: r, control: http.NewResponseController(r.Writer), tcp: httpconn.FromContext(r.Context()).TCP()}
	if w.tcp != nil {
		sendqueue.LimitUnsent(w.tcp)
	}
	return w
}

// setContent sets the content type, and the length in bytes or unknownLength.
func (w *response) setContent(contentType string, length int) {
	w.request.EndReads()
	w.contentType = contentType
	w.length = length
}

func (w *response) hasLength() bool { return w.length != unknownLength }

// hasStarted reports whether the headers were sent. It waits for a write in progress.
func (w *response) hasStarted() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.started
}

func (w *response) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed.Load() {
		return 0, net.ErrClosed
	}
	h := w.request.Writer.Header()
	if !w.started {
		w.started = true
		httpapi.SetStreamHeaders(h, w.contentType)
		if w.hasLength() {
			h.Set("Content-Length", strconv.Itoa(w.length))
		}
		w.request.Writer.WriteHeader(http.StatusOK)
	}
	if len(p) == 0 { // the headers go with the first content
		return 0, nil
	}
	n, err := w.request.Writer.Write(p)
	if err == nil {
		err = w.control.Flush()
	}
	return n, err
}

// Close fails all later writes, and interrupts one in progress.
func (w *response) Close() error {
	if w.closed.Swap(true) {
		return nil
	}
	if w.mu.TryLock() {
		w.mu.Unlock()
		return nil
	}
	return w.control.SetWriteDeadline(time.Unix(1, 0))
}

// SetLinger lets the session reset the connection of a client that reads too slowly.
func (w *response) SetLinger(seconds int) error {
	if w.tcp == nil {
		return nil
	}
	return w.tcp.SetLinger(seconds)
}

// SetWriteDeadline has no effect after Close, when the connection may carry the next request.
func (w *response) SetWriteDeadline(t time.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed.Load() {
		return net.ErrClosed
	}
	return w.control.SetWriteDeadline(t)
}

// SetReadDeadline does nothing, because a session reads nothing from a response.
func (*response) SetReadDeadline(time.Time) error { return nil }
