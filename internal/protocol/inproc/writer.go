package inproc

import (
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// flushBytes is how much a Writer collects before it writes by itself.
const flushBytes = 32 << 10

// Writer collects messages and writes them to the server at once, in the caller's goroutine.
// They follow everything that was published on the connection before them. To publish on the
// connection after them, call Flush first. It is not safe for concurrent use.
type Writer struct {
	nc  *nats.Conn
	tap *Tap

	buf        []byte
	pipe       *conn // where buf goes
	maxPayload int
}

// NewWriter returns a Writer for nc.
func NewWriter(nc *nats.Conn) *Writer { return &Writer{nc: nc, tap: tapOf(nc)} }

// Publish adds a message and keeps none of its arguments. The subjects and header names must
// be valid: the server closes a connection that breaks the protocol. As with nats.go, a
// message that was accepted is lost if the connection then fails.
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

// begin chooses the pipe, unless messages have to queue in nats.go: behind what it has not
// written yet, or until it has reconnected.
func (w *Writer) selectPipe() {
	w.pipe = nil
	if w.tap == nil {
		return
	}
	// Loaded first: if nats.go is connected afterwards, this pipe is logged in or closed.
	pipe := w.tap.current.Load()
	if !w.nc.IsConnected() {
		return
	}
	if buffered, err := w.nc.Buffered(); err == nil && buffered == 0 {
		w.pipe, w.maxPayload = pipe, int(w.nc.MaxPayload())
	}
}

// Flush returns when the server has read the collected messages. nats.go writes only whole
// operations, and a pipe never interleaves two writes.
func (w *Writer) Flush() error {
	if len(w.buf) == 0 {
		return nil
	}
	_, err := w.pipe.Write(w.buf)
	if w.buf = w.buf[:0]; cap(w.buf) > maxKeptBytes {
		w.buf = nil
	}
	if err != nil {
		_ = w.pipe.Close() // it may end within an operation; nats.go reconnects
	}
	return err
}
