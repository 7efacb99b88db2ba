package httpconn

import (
	"net"

	"github.com/statuswire/statuswire/internal/transport/tlsconn"
)

// Unwrapped is a connection that was taken from the HTTP server as who writes to it
// wants it: the TCP connection in a listener's wrapper, one that has read a PROXY
// header, so that what is sent is written straight to a TCP connection; and one with
// TLS taken over (tlsconn). Reading goes on through the wrapper, which may have read
// on.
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

// hangUp closes a connection at once: TLS would have a last word, and wait until the
// other side takes it.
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
