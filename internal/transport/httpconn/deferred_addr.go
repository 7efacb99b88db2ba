package httpconn

import "net"

// Late is like Lingering for a connection whose RemoteAddr blocks until a PROXY header arrives.
// To avoid stalling the listener, the connection counts toward its address only from its first
// Read.
func (c *Counter) Late(conn net.Conn, wrap func(net.Conn) net.Conn) net.Conn {
	return (&lingerConn{Conn: conn, counter: c, deferredAddr: true}).wrapWith(wrap)
}

// hasDeferredAddr reports whether conn was wrapped by Counter.Late.
func hasDeferredAddr(conn net.Conn) bool {
	l, ok := findLayer[*lingerConn](conn)
	return ok && l.deferredAddr
}
