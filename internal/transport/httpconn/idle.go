package httpconn

import (
	"net"
	"net/netip"
	"time"
)

// proxyIdle is the idle timeout of proxies' connections.
type proxyIdle struct {
	timeout time.Duration
	isProxy func(netip.Addr) bool // nil for none
}

// SetProxyIdleTimeout replaces http.Server.IdleTimeout for the connections from c.Listener whose address
// isProxy accepts. A proxy answers 502 if it reuses a connection just as the server closes it, so the
// proxy must be the one to close. With the PROXY protocol, the address is the client's. Call
// SetProxyIdleTimeout before Serve.
func SetProxyIdleTimeout(c *Counter, timeout time.Duration, isProxy func(netip.Addr) bool) {
	c.proxyIdle = proxyIdle{timeout, isProxy}
}

func (p proxyIdle) appliesTo(conn net.Conn) bool {
	return p.isProxy != nil && p.isProxy(addrPort(conn.RemoteAddr()).Addr())
}

// SetReadDeadline applies the idle timeout of proxies. http.Server has one timeout for all
// connections, and sets it as the first deadline after it reports a connection as idle.
func (l *lingerConn) SetReadDeadline(deadline time.Time) error {
	if l.becameIdle.Swap(false) && l.counter.proxyIdle.appliesTo(l) {
		deadline = time.Now().Add(l.counter.proxyIdle.timeout)
	}
	return l.Conn.SetReadDeadline(deadline)
}
