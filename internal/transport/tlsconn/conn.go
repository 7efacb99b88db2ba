package tlsconn

import (
	"crypto/tls"
	"net"
	"time"
)

// Server begins the server's side of TLS on the connection. It reads and writes
// nothing yet: the handshake comes with the first Read, or when it is called for.
func Server(conn net.Conn, config *tls.Config) *tls.Conn {
	return tls.Server(&captureConn{Conn: conn}, config)
}

// Conn is a connection that was taken over. Encrypt and Write are for one goroutine at
// a time, as are Read and what else reads; the rest is safe for concurrent use.
type Conn struct {
	*tls.Conn
	capture *captureConn
}

// TakeOver takes over a connection that Server has made, after its handshake and while
// nobody writes. It is false for any other.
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

// Carrier is the connection below: what Encrypt returns is to be sent there, in this
// order and nothing else. It is the TCP connection if there is one, whatever has
// wrapped it.
func (c *Conn) RawConn() net.Conn {
	if w, ok := c.capture.Conn.(interface{ TCPConn() (*net.TCPConn, bool) }); ok {
		if tcp, ok := w.TCPConn(); ok {
			return tcp
		}
	}
	return c.capture.Conn
}

// Encrypt appends to dst what is to be sent for the plain bytes. After an error the
// connection is of no use any more: CloseWrite says why, if there is something to say.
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

// Write encrypts and sends, and waits for it.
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

// closeTime is how long the last bytes may take where the network takes no more.
const closeTimeout = time.Second

// CloseWrite says that nothing more comes (RFC 8446, section 6.1), and why if reading
// has failed, and ends this side of the carrier. Nobody may write meanwhile.
func (c *Conn) CloseWrite() error {
	_ = c.Conn.CloseWrite() // an alert that was said before is the last word
	raw := c.RawConn()
	_ = raw.SetWriteDeadline(time.Now().Add(closeTimeout))
	_, err := raw.Write(c.capture.takePending())
	if tcp, ok := raw.(interface{ CloseWrite() error }); ok && err == nil {
		err = tcp.CloseWrite()
	}
	return err
}

// Close ends the carrier, without a word.
func (c *Conn) Close() error { return c.capture.Conn.Close() }

// SetLinger is that of the TCP connection below, if there is one.
func (c *Conn) SetLinger(seconds int) error {
	if tcp, ok := c.TCPConn(); ok {
		return tcp.SetLinger(seconds)
	}
	return nil
}

// TCPConn is the TCP connection below: for its options. What is written there past
// Encrypt breaks the connection.
func (c *Conn) TCPConn() (*net.TCPConn, bool) {
	tcp, ok := c.RawConn().(*net.TCPConn)
	return tcp, ok
}
