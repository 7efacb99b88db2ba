package httpapi

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/status"
)

// Errors of reading a body.
var (
	ErrBodyTooSlow    = Errorf(http.StatusRequestTimeout, "the body arrived too slowly: send it faster")
	ErrBodyIncomplete = status.ErrBadRequest.Withf("the body is incomplete, or its chunked encoding is invalid")
)

// maxAnonymousDiscardBytes is how much of a rejected body is read from an unauthenticated client.
const maxAnonymousDiscardBytes = 16 << 20

var longAgo = time.Unix(1, 0)

// TooLarge returns the 413 for a body that exceeds limit bytes.
func TooLarge(limit int64) *status.Error {
	return Errorf(http.StatusRequestEntityTooLarge, "the body is too large: shorten it to at most %d bytes", limit)
}

// CheckEncoding rejects a compressed body.
func (r *Request) CheckEncoding() error {
	if encoding := r.Header.Get("Content-Encoding"); encoding != "" && !strings.EqualFold(encoding, "identity") {
		return Errorf(http.StatusUnsupportedMediaType, "Content-Encoding %s is not supported: send the body uncompressed", status.Quote(encoding))
	}
	return nil
}

// ReadBody reads a whole body of at most limit bytes within r.Timeout, whatever its Content-Type.
func (r *Request) ReadBody(limit int64) ([]byte, error) { return r.ReadCheckedBody(limit, nil) }

// ReadCheckedBody is ReadBody that also writes each piece to check, if set, and stops at its error.
func (r *Request) ReadCheckedBody(limit int64, check io.Writer) ([]byte, error) {
	if err := r.CheckEncoding(); err != nil || r.bodyEnded {
		return nil, err
	}
	if r.ContentLength > limit {
		return nil, TooLarge(limit)
	}
	r.SetReadTimeout(r.Timeout)
	body := io.LimitReader(r, limit+1)
	if check != nil {
		body = io.TeeReader(body, check)
	}
	data, err := io.ReadAll(body)
	if err == nil && int64(len(data)) > limit {
		return nil, TooLarge(limit)
	}
	return data, err
}

// TrimJSON removes a byte order mark and the white space around a JSON text.
func TrimJSON(data []byte) []byte {
	return bytes.Trim(bytes.TrimPrefix(data, []byte(textenc.BOM)), " \t\r\n")
}

// Read reads from the body. It returns io.EOF at the end of a complete body. Any other error is
// ErrBodyTooSlow, ErrBodyIncomplete or the cause of the context passed to CancelReadsWith.
func (r *Request) Read(p []byte) (int, error) {
	if r.readsCanceled() { // SetReadTimeout may have replaced the deadline that the context set
		return 0, context.Cause(r.readCtx)
	}
	n, err := r.Body.Read(p)
	switch {
	case err == nil:
		return n, nil
	case err == io.EOF:
		r.bodyEnded = true
		return n, io.EOF
	case r.readsCanceled():
		return n, context.Cause(r.readCtx)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return n, ErrBodyTooSlow
	}
	return n, ErrBodyIncomplete
}

// SetReadTimeout gives the following reads d in total. It replaces the listener's timeout, which
// counts from the start of the request.
func (r *Request) SetReadTimeout(d time.Duration) {
	if !r.bodyEnded { // after that, an expired deadline would cancel the connection's context
		_ = r.control.SetReadDeadline(time.Now().Add(d)) // the next read reports a closed connection
	}
}

// CancelReadsWith makes reads of the body fail once ctx ends, also one that is in progress. That
// lasts until the reply is complete, or until the next call.
func (r *Request) CancelReadsWith(ctx context.Context) {
	r.stopWatching()
	r.readCtx = ctx
	if ctx.Done() == nil || r.bodyEnded {
		return
	}
	done := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_ = r.control.SetReadDeadline(longAgo)
		close(done)
	})
	r.unwatch = func() {
		if !stop() {
			<-done
			r.interrupted = true
		}
	}
}

func (r *Request) readsCanceled() bool { return r.readCtx != nil && r.readCtx.Err() != nil }

func (r *Request) stopWatching() {
	if r.unwatch != nil {
		r.unwatch()
		r.unwatch = nil
	}
}

// discardBody flushes the reply and reads the rest of the body, for a limited time. Many clients
// read a response only after they have sent everything, and closing with unread input would reset
// the connection.
func (r *Request) discardBody() {
	pause := r.Timeout / 10
	total := r.Timeout / 4
	body := io.Reader(r.Body)
	switch {
	case !r.Authenticated:
		total = r.Timeout / 20
		body = io.LimitReader(r.Body, maxAnonymousDiscardBytes)
	case r.readsCanceled(): // the key was revoked, or the server is stopping
		total = r.Timeout / 40
	case r.readCtx != nil:
		r.CancelReadsWith(r.readCtx)
		defer r.stopWatching()
		body = r
	}
	end := time.Now().Add(total)
	err := r.control.Flush()
	for err == nil && time.Now().Before(end) {
		r.SetReadTimeout(min(pause, time.Until(end)))
		_, err = io.CopyN(io.Discard, body, 64<<10)
	}
	_ = r.control.SetReadDeadline(longAgo) // or net/http would continue to read
}
