package httpconn

import "net"

// Late is Lingering for a connection whose RemoteAddr waits until the far end has said it,
// in a PROXY header, which would hold up the listener. It counts for its address from its
// first Read on.
func (c *Counter) Late(conn net.Conn, over func(net.Conn) net.Conn) net.Conn {
	return (&lingering{Conn: conn, counter: c, late: true}).shownBy(over)
}

// isLate is true for what Late has returned.
func isLate(conn net.Conn) bool {
	for {
		if l, ok := conn.(*lingering); ok {
			return l.late
		}
		below, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return false
		}
		conn = below.NetConn()
	}
}
