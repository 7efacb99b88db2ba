package tlsconn

import (
	"crypto/tls"
	"net"
	"time"
)

// Server returns a server-side TLS connection that TakeOver accepts. As with tls.Server, the
// handshake happens on the first Read or an explicit call.
func Server(conn net.Conn, config *tls.Config) *tls.Conn {
	return tls.Server(&captureConn{Conn: conn}, config)
}

// Conn is a TLS connection returned by TakeOver. Only one goroutine at a time may call Encrypt
// or Write, and only one may read. The other methods are safe for concurrent use.
type Conn struct {
	*tls.Conn
	capture *captureConn
}

// TakeOver converts a connection created by Server, and returns false for any other. Call it
// after the handshake, while no write is in progress.
func TakeOver(conn net.Conn) (*Conn, bool) {
	t, ok := conn.(*tls.Conn)
	if !ok {
		return nil, false
	}
	w, ok := t.NetConn().(*captureConn)
	if !ok {
		return nil, false
	}
	w.startCapture()
	return &Conn{t, w}, true
}

// RawConn returns the underlying connection, unwrapped to the TCP connection if there is one.
// Write only the output of Encrypt to it, in order.
func (c *Conn) RawConn() net.Conn {
	if w, ok := c.capture.Conn.(interface{ TCPConn() (*net.TCPConn, bool) }); ok {
		if tcp, ok := w.TCPConn(); ok {
			return tcp
		}
	}
	return c.capture.Conn
}

// Encrypt appends the ciphertext of plain to dst. After an error the connection is unusable,
// and CloseWrite sends any pending alert.
func (c *Conn) Encrypt(dst, plain []byte) ([]byte, error) {
	c.capture.beginEncrypt(dst)
	_, err := c.Conn.Write(plain)
	b := c.capture.endEncrypt()
	if err != nil {
		c.capture.restorePending(b[len(dst):])
		return dst, err
	}
	return b, nil
}

// Write encrypts and sends plain. It blocks on the network.
func (c *Conn) Write(plain []byte) (int, error) {
	b, err := c.Encrypt(nil, plain)
	if err == nil {
		_, err = c.RawConn().Write(b)
	}
	if err != nil {
		return 0, err
	}
	return len(plain), nil
}

// closeTimeout is the write timeout for the final TLS records.
const closeTimeout = time.Second

// CloseWrite sends close_notify (RFC 8446, section 6.1), or the pending alert if a read has
// failed, and half-closes the underlying connection. It must not run concurrently with a write.
func (c *Conn) CloseWrite() error {
	_ = c.Conn.CloseWrite() // fails if an alert is already pending
	raw := c.RawConn()
	_ = raw.SetWriteDeadline(time.Now().Add(closeTimeout))
	_, err := raw.Write(c.capture.takePending())
	if tcp, ok := raw.(interface{ CloseWrite() error }); ok && err == nil {
		err = tcp.CloseWrite()
	}
	return err
}

// Close closes the underlying connection without sending close_notify.
func (c *Conn) Close() error { return c.capture.Conn.Close() }

// SetLinger calls SetLinger on the underlying TCP connection, if there is one.
func (c *Conn) SetLinger(seconds int) error {
	if tcp, ok := c.TCPConn(); ok {
		return tcp.SetLinger(seconds)
	}
	return nil
}

// TCPConn returns the underlying TCP connection, for setting socket options. Writing anything
// but the output of Encrypt to it corrupts the TLS stream.
func (c *Conn) TCPConn() (*net.TCPConn, bool) {
	tcp, ok := c.RawConn().(*net.TCPConn)
	return tcp, ok
}
