package inproc

import (
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// flushBytes is the buffer size at which a Writer flushes automatically.
const flushBytes = 32 << 10

// Writer buffers messages and sends them to the server in one write, in the caller's goroutine.
// They are ordered after everything that was published on the connection before them. To
// publish on the connection after them, call Flush first. It is not safe for concurrent use.
type Writer struct {
	nc  *nats.Conn
	tap *Tap

	buf        []byte
	pipe       *conn // destination of buf
	maxPayload int
}

// NewWriter returns a Writer for nc.
func NewWriter(nc *nats.Conn) *Writer { return &Writer{nc: nc, tap: tapOf(nc)} }

// Publish buffers a message and retains none of its arguments. The subjects and header names
// must be valid, because the server closes a connection that violates the protocol. As with
// nats.go, an accepted message is lost if the connection then fails.
func (w *Writer) Publish(subject, reply string, h natsproto.Header, data []byte) error {
	if len(w.buf) == 0 {
		w.selectPipe()
	}
	if w.pipe == nil || h.BlockBytes()+len(data) > w.maxPayload {
		if err := w.Flush(); err != nil {
			return err
		}
		return w.nc.PublishMsg(&nats.Msg{Subject: subject, Reply: reply, Header: h.Map(), Data: data})
	}
	w.buf = natsproto.AppendPub(w.buf, subject, reply, h, data)
	if len(w.buf) >= flushBytes {
		return w.Flush()
	}
	return nil
}

// PublishNoResponders buffers the reply that a server sends for a subject without subscribers.
// Without a pipe, its status is a header field, which only nats.go recognizes.
func (w *Writer) PublishNoResponders(reply string) error {
	if len(w.buf) == 0 {
		w.selectPipe()
	}
	if w.pipe == nil {
		return w.nc.PublishMsg(&nats.Msg{Subject: reply, Header: nats.Header{"Status": {"503"}}})
	}
	const header = "NATS/1.0 503\r\n\r\n"
	w.buf = fmt.Appendf(w.buf, "HPUB %s %d %[2]d\r\n%s\r\n", reply, len(header), header)
	if len(w.buf) >= flushBytes {
		return w.Flush()
	}
	return nil
}

// selectPipe selects the pipe for direct writes. It selects none if messages must go through
// nats.go, because nats.go has unwritten data or is reconnecting.
func (w *Writer) selectPipe() {
	w.pipe = nil
	if w.tap == nil {
		return
	}
	// Load the pipe first: if nats.go is connected afterwards, this pipe is either
	// authenticated or closed.
	pipe := w.tap.current.Load()
	if !w.nc.IsConnected() {
		return
	}
	if buffered, err := w.nc.Buffered(); err == nil && buffered == 0 {
		w.pipe = pipe
		w.maxPayload = int(w.nc.MaxPayload())
	}
}

// Flush writes the buffered messages and returns when the server has read them. This cannot
// corrupt the stream, because nats.go writes only whole operations and a pipe never interleaves
// two writes.
func (w *Writer) Flush() error {
	if len(w.buf) == 0 {
		return nil
	}
	_, err := w.pipe.Write(w.buf)
	w.buf = w.buf[:0]
	if cap(w.buf) > maxKeptBytes {
		w.buf = nil
	}
	if err != nil {
		_ = w.pipe.Close() // the write may have ended mid-operation; nats.go reconnects
	}
	return err
}
