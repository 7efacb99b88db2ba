package publishapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/statuswire/statuswire/status"
)

const replyTimeout = 30 * time.Second

var (
	errStopping = status.ErrUnavailable.Withf("the server is shutting down: publish again with the same Idempotency-Key")
	errTooSlow  = withCode(http.StatusRequestTimeout, status.ErrBadRequest.Withf("the body arrived too slowly: send it faster, and keep an idle stream open with empty lines"))
	errCutOff   = status.ErrBadRequest.Withf("the body is incomplete, or its chunked encoding is invalid")
)

// body reads a request's body with deadlines of its own instead of the listener's.
type body struct {
	source  io.Reader
	control *http.ResponseController
	ended   bool // it was read to its end

	ctx     context.Context // set by watch
	unwatch func() bool     // reports whether a read was interrupted; nil without watch
}

// watch makes reads fail when ctx ends, until the reply is sent or stop is called.
func (b *body) watch(ctx context.Context) (stop func()) {
	done := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() {
		_ = b.control.SetReadDeadline(time.Unix(1, 0))
		close(done)
	})
	b.ctx = ctx
	b.unwatch = func() bool {
		b.unwatch = nil
		if cancel() {
			return false
		}
		<-done
		return true
	}
	return func() { b.interrupted() }
}

// interrupted ends the watch, and reports whether it has set a deadline in the past.
func (b *body) interrupted() bool { return b.unwatch != nil && b.unwatch() }

// until sets the deadline for the following reads.
func (b *body) until(deadline time.Time) { _ = b.control.SetReadDeadline(deadline) }

// Read returns io.EOF at the end of a complete body. Any other error is a *status.Error.
func (b *body) Read(p []byte) (int, error) {
	if b.ctx.Err() != nil { // until may have replaced the deadline that watch set
		return 0, context.Cause(b.ctx)
	}
	n, err := b.source.Read(p)
	switch {
	case err == nil:
		return n, nil
	case err == io.EOF:
		b.ended = true
		return n, io.EOF
	case b.ctx.Err() != nil:
		return n, context.Cause(b.ctx)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return n, errTooSlow
	}
	return n, errCutOff
}

// reply sends a JSON response. The connection stays open only if the body was read to its end.
func (b *body) reply(w http.ResponseWriter, code int, content []byte) {
	h := w.Header()
	if b.interrupted() || !b.ended {
		h.Set("Connection", "close")
		_ = b.control.EnableFullDuplex() // or the server would wait for the body first
	}
	h.Set("Content-Type", "application/json")
	h.Set("Content-Length", strconv.Itoa(len(content)))
	_ = b.control.SetWriteDeadline(time.Now().Add(replyTimeout))
	w.WriteHeader(code)
	_, _ = w.Write(content)
}

// discard flushes the reply and reads on for a while. Many clients read a response only after
// they have sent everything, and closing with unread input would reset the connection.
func (b *body) discard(ctx context.Context, within time.Duration, limit int64) {
	if b.ended || b.control.Flush() != nil {
		return
	}
	b.until(time.Now().Add(within))
	stop := b.watch(ctx)
	_, _ = io.CopyN(io.Discard, b, limit)
	stop()
	b.until(time.Unix(1, 0)) // the server would read on too
}
