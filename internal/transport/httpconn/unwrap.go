package httpconn

import (
	"net"

	"github.com/statuswire/statuswire/internal/transport/tlsconn"
)

// Unwrap prepares a hijacked connection for direct writes. It returns the TCP connection inside
// a listener's wrapper, such as the PROXY protocol reader, or takes over a TLS connection
// (tlsconn). Reads must continue through the wrapper, which may have buffered data.
func Unwrap(conn net.Conn) net.Conn {
	if t, ok := tlsconn.TakeOver(conn); ok {
		return t
	}
	if w, ok := conn.(interface{ TCPConn() (*net.TCPConn, bool) }); ok {
		if tcp, ok := w.TCPConn(); ok {
			return tcp
		}
	}
	return conn
}

// closeImmediately closes the innermost connection. Closing a TLS connection would send an
// alert and could block on the peer.
func closeImmediately(conn net.Conn) {
	for {
		inner, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			_ = conn.Close()
			return
		}
		conn = inner.NetConn()
	}
}

// findLayer returns the outermost of conn and the connections that it wraps which is a T.
func findLayer[T any](conn net.Conn) (T, bool) {
	layer, ok := conn.(T)
	if wrapper, wraps := conn.(interface{ NetConn() net.Conn }); wraps && !ok {
		return findLayer[T](wrapper.NetConn())
	}
	return layer, ok
}

// TCP returns the TCP connection below any TLS and PROXY protocol, for setting socket options. It
// returns nil unless the connection came from Counter.Listener.
func (c *Conn) TCP() (tcp *net.TCPConn) {
	if c == nil {
		return nil
	}
	c.counter.mu.Lock()
	defer c.counter.mu.Unlock()
	if l, ok := findLayer[*lingerConn](c.conn); ok {
		tcp, _ = l.TCPConn()
	}
	return tcp
}
