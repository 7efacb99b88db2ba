package httpconn

import "net"

// TCP returns the TCP connection below any TLS and PROXY protocol, for setting socket options. It
// returns nil if there is none.
func (c *Conn) TCP() *net.TCPConn {
	if c == nil {
		return nil
	}
	c.counter.mu.Lock()
	conn := c.conn
	c.counter.mu.Unlock()
	for {
		switch layer := conn.(type) {
		case *net.TCPConn:
			return layer
		case interface{ TCPConn() (*net.TCPConn, bool) }:
			tcp, _ := layer.TCPConn()
			return tcp
		case interface{ NetConn() net.Conn }:
			conn = layer.NetConn()
		default:
			return nil
		}
	}
}
