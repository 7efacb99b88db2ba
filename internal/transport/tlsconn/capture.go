package tlsconn

import (
	"bytes"
	"errors"
	"net"
	"sync"
)

// maxPendingBytes limits the records that crypto/tls may generate itself between two sends. A
// key update reply takes about 30 bytes, and browsers request none.
const maxPendingBytes = 4 << 10

var errTooManyKeyUpdates = errors.New("tlsconn: peer keeps requesting key updates without reading")

// captureConn is the connection underneath a tls.Conn. After TakeOver, it captures writes in
// memory instead of sending them, so they never block.
type captureConn struct {
	net.Conn

	mu         sync.Mutex // guards the fields below; never held during a call
	capturing  bool
	pending    []byte // records written outside Encrypt
	dst        []byte // output buffer during Encrypt
	encrypting bool
}

// NetConn returns the underlying connection, like tls.Conn.NetConn.
func (c *captureConn) NetConn() net.Conn { return c.Conn }

func (c *captureConn) startCapture() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.capturing = true
}

// Write implements net.Conn.
func (c *captureConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	switch {
	case !c.capturing:
		c.mu.Unlock()
		return c.Conn.Write(b)
	case c.encrypting:
		c.dst = append(c.dst, b...)
	case len(c.pending)+len(b) > maxPendingBytes:
		c.mu.Unlock()
		return 0, errTooManyKeyUpdates
	default:
		c.pending = append(c.pending, b...)
	}
	c.mu.Unlock()
	return len(b), nil
}

// beginEncrypt appends the pending records to dst, and directs subsequent writes there.
func (c *captureConn) beginEncrypt(dst []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dst = append(dst, c.pending...)
	c.pending = nil
	c.encrypting = true
}

// endEncrypt returns the buffer that was filled since beginEncrypt.
func (c *captureConn) endEncrypt() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.dst
	c.dst = nil
	c.encrypting = false
	return b
}

// restorePending puts b back in front of the pending records.
func (c *captureConn) restorePending(b []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending = append(bytes.Clone(b), c.pending...)
}

// takePending returns and clears the pending records.
func (c *captureConn) takePending() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	pending := c.pending
	c.pending = nil
	return pending
}
