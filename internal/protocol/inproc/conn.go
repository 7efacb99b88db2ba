package inproc

import (
	"bytes"
	"net"
	"slices"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

const (
	// Each read uses a buffer of at least minReadBytes. A buffer that has grown beyond
	// maxKeptBytes for one large message is released.
	minReadBytes = 32 << 10
	maxKeptBytes = 256 << 10

	// nats-server 2.15.2 writes its queue in chunks whose sizes are multiples of chunkBytes,
	// except for the last one. More than backlogBytes of such chunks in a row indicates a
	// backlog.
	chunkBytes   = 512
	backlogBytes = 128 << 10
)

// conn is one connection to the server. It wraps the pipe and overrides only Read. Its fields
// belong to the reading goroutine.
type conn struct {
	net.Conn
	tap *Tap

	buf         []byte // buf[start:] is read but not yet consumed
	start       int
	passthrough int // number of upcoming bytes to pass to nats.go
	backlogRun  int // bytes read since the server's queue was last seen to end
	msg         Msg
	active      *subscription // received a message since its last Idle call
}

// Read calls the handlers of tapped subscriptions until there is data for nats.go.
func (c *conn) Read(p []byte) (n int, err error) {
	defer c.idle()
	c.handleParsed()
	for n < len(p) {
		rest := c.buf[c.start:]
		if c.passthrough > 0 && len(rest) > 0 {
			copied := copy(p[n:], rest[:min(c.passthrough, len(rest))])
			n += copied
			c.start += copied
			c.passthrough -= copied
			continue
		}
		if n > 0 && !c.tap.isFast {
			break
		}
		if op, ok := natsproto.ParseServerOp(rest); ok {
			var sub *subscription
			if op.Subject != nil {
				sub = c.tap.find(op.SID)
			}
			if sub == nil {
				c.passthrough = op.Bytes
				continue
			}
			if n == 0 && len(rest) >= op.Bytes {
				c.handle(sub, &op, rest)
				continue
			}
		}
		if n > 0 {
			break // nats.go must see these bytes before a later message is handled
		}
		// The server queues whole operations, so the rest of a partial one follows immediately.
		if len(rest) == 0 {
			c.idle()
		}
		if err := c.fill(); err != nil {
			return 0, err
		}
	}
	return n, nil
}

func (c *conn) handle(sub *subscription, op *natsproto.ServerOp, data []byte) {
	if c.active != sub {
		c.idle()
		c.active = sub
	}
	c.start += op.Bytes
	header, payload := op.Body(data)
	atomic.AddUint64(&sub.nc.InMsgs, 1)
	atomic.AddUint64(&sub.nc.InBytes, uint64(len(header)+len(payload)))
	c.msg = Msg{Subject: op.Subject, Reply: op.Reply, Header: header, Data: payload, Backlog: c.backlogRun > backlogBytes}
	sub.Message(&c.msg)
}

func (c *conn) idle() {
	if c.active != nil && c.active.Idle != nil {
		c.active.Idle()
	}
	c.active = nil
}

// fill reads more data, appending to the unconsumed bytes. A pipe returns one small write of the
// server at a time, so fill reads on while the data ends within an operation. Handlers then wake
// other goroutines once per batch, instead of once per message.
func (c *conn) fill() error {
	if c.start > 0 {
		c.buf = c.buf[:copy(c.buf, c.buf[c.start:])]
		c.start = 0
	}
	if len(c.buf) == 0 && cap(c.buf) > maxKeptBytes {
		c.buf = nil
		c.msg = Msg{}
	}
	c.buf = slices.Grow(c.buf, minReadBytes)
	if err := c.readOnce(); err != nil {
		return err
	}
	for cap(c.buf)-len(c.buf) >= chunkBytes && !bytes.HasSuffix(c.buf, []byte("\n")) {
		if c.readOnce() != nil {
			break // the next read returns the error again
		}
	}
	return nil
}

func (c *conn) readOnce() error {
	free := c.buf[len(c.buf):cap(c.buf)]
	free = free[:len(free)-len(free)%chunkBytes]
	n, err := c.Conn.Read(free)
	c.buf = c.buf[:len(c.buf)+n]
	c.backlogRun += n
	if n%chunkBytes != 0 {
		c.backlogRun = 0
	}
	c.backlogRun = min(c.backlogRun, 2*backlogBytes)
	if n > 0 {
		return nil // the next read returns the error again
	}
	return err
}
