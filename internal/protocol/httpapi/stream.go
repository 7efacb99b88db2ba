package httpapi

import (
	"io"
	"net/http"
	"time"
)

// ReplyStreamed sends the JSON text that produce either returns or writes. An error after the
// first write aborts the connection, so that the client cannot take a part for the whole.
func (r *Request) ReplyStreamed(produce func(io.Writer) (whole []byte, err error)) error {
	w := &streamedBody{request: r, timeLeft: r.Timeout}
	switch whole, err := produce(w); {
	case err != nil && w.started:
		panic(http.ErrAbortHandler)
	case err != nil:
		return err
	case !w.started:
		return r.ReplyRaw(http.StatusOK, whole)
	case !r.bodyEnded:
		r.discardBody()
	}
	return nil
}

// streamedBody gives the client as much time to read as ReplyRaw does.
type streamedBody struct {
	request  *Request
	started  bool
	timeLeft time.Duration
}

func (b *streamedBody) Write(p []byte) (int, error) {
	r := b.request
	now := time.Now()
	if !b.started {
		b.started = true
		SetContentHeaders(r.Writer.Header(), "application/json")
		r.EndReads()
		r.Writer.WriteHeader(http.StatusOK)
	}
	b.timeLeft += time.Duration(len(p)) * time.Second / minReplyBytesPerSecond
	r.SetWriteTimeout(b.timeLeft)
	n, err := r.Writer.Write(p)
	b.timeLeft -= time.Since(now)
	return n, err
}
