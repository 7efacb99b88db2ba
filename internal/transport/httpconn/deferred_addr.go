package httpconn

import "net"

// Late is Lingering for a connection whose RemoteAddr waits until the far end has said it,
// in a PROXY header, which would hold up the listener. It counts for its address from its
// first Read on.
func (c *Counter) Late(conn net.Conn, wrap func(net.Conn) net.Conn) net.Conn {
	return (&lingerConn{Conn: conn, counter: c, deferredAddr: true}).wrapWith(wrap)
}

// isLate is true for what Late has returned.
func hasDeferredAddr(conn net.Conn) bool {
	for {
		if l, ok := conn.(*lingerConn); ok {
			return l.deferredAddr
		}
		inner, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return false
		}
		conn = inner.NetConn()
	}
}
