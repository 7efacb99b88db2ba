package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// minReplyBytesPerSecond is the slowest rate at which a client may read a long reply.
const minReplyBytesPerSecond = 32 << 10

// SetContentHeaders sets the headers that every API response has.
func SetContentHeaders(h http.Header, contentType string) {
	h.Set("Content-Type", contentType)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
}

// SetStreamHeaders is SetContentHeaders for a response that proxies must pass on as it arrives.
func SetStreamHeaders(h http.Header, contentType string) {
	SetContentHeaders(h, contentType)
	h.Set("Cache-Control", "no-store, no-transform")
	h.Set("X-Accel-Buffering", "no") // for nginx
}

// Reply sends v as JSON.
func (r *Request) Reply(code int, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return r.ReplyRaw(code, body)
}

// ReplyRaw sends a JSON text, to which it appends a line feed. It returns nil, so that a handler
// can return its result: a client that has gone cannot be sent an error either.
func (r *Request) ReplyRaw(code int, body []byte) error {
	h := r.Writer.Header()
	SetContentHeaders(h, "application/json")
	h.Set("Content-Length", strconv.Itoa(len(body)+1))
	if r.EndReads() {
		defer r.discardBody()
	}
	r.SetWriteTimeout(r.Timeout + time.Duration(len(body)/minReplyBytesPerSecond)*time.Second)
	r.Writer.WriteHeader(code)
	_, _ = r.Writer.Write(append(body, '\n'))
	return nil
}

// EndReads must precede a response that is not sent with Reply, ReplyRaw or Fail. It closes the
// connection after the response if that cannot carry another request, and reports whether a part
// of the body is unread.
func (r *Request) EndReads() (unread bool) {
	r.stopWatching()
	if r.interrupted || !r.bodyEnded {
		CloseConnection(r.Writer.Header())
		_ = r.control.EnableFullDuplex() // otherwise net/http waits for the rest of the body first
	}
	return !r.bodyEnded
}

// SetWriteTimeout gives the following writes d in total. It replaces the listener's timeout,
// which counts from the start of the request.
func (r *Request) SetWriteTimeout(d time.Duration) {
	_ = r.control.SetWriteDeadline(time.Now().Add(d)) // the next write reports a closed connection
}

// CloseConnection makes net/http close the connection after the response. It keeps the other
// connection options, such as Upgrade.
func CloseConnection(h http.Header) {
	if h.Get("Connection") != "close" { // net/http looks only at the first value
		h["Connection"] = append([]string{"close"}, h["Connection"]...)
	}
}

// RawResponse encodes an HTTP/1.1 response for a hijacked connection, which ends with it. body may
// be only the beginning of the body.
func RawResponse(code int, h http.Header, body []byte) []byte {
	h.Set("Connection", "close")
	h.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	var b bytes.Buffer
	fmt.Fprintf(&b, "HTTP/1.1 %d %s\r\n", code, http.StatusText(code))
	_ = h.Write(&b) // writing to a buffer cannot fail
	b.WriteString("\r\n")
	b.Write(body)
	return b.Bytes()
}
