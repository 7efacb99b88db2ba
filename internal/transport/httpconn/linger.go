package httpconn

import (
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// Limits on draining a connection that the server closes after a response.
const (
	lingerTime   = time.Second
	lingerBytes  = 256 << 10
	maxLingering = 16 // further connections are closed immediately
)

// lingerConn is a connection that drains its input before closing. Closing with unread input
// causes a reset, which can discard a response that the client has not read yet (RFC 9112,
// section 9.6). http.Server handles this for some responses, but not for its own error
// responses.
type lingerConn struct {
	net.Conn
	counter      *Counter
	outer        net.Conn // the connection that the HTTP server sees
	deferredAddr bool     // counted toward its address only on the first read
	firstRead    sync.Once
	refused      bool // closed at the address limit; set by firstRead
	written      atomic.Bool
	skipLinger   atomic.Bool // idle or hijacked, so no response is in flight
	becameIdle   atomic.Bool // the next read deadline is the idle timeout
}

// Lingering wraps a connection so that closing it does not lose the last response. wrap, if not
// nil, is applied on top. The HTTP server must use the returned connection.
func (c *Counter) Lingering(conn net.Conn, wrap func(net.Conn) net.Conn) net.Conn {
	return (&lingerConn{Conn: conn, counter: c}).wrapWith(wrap)
}

func (l *lingerConn) wrapWith(wrap func(net.Conn) net.Conn) net.Conn {
	l.outer = l
	if wrap != nil {
		l.outer = wrap(l)
	}
	return l.outer
}

func (l *lingerConn) Read(b []byte) (int, error) {
	l.firstRead.Do(l.onFirstRead)
	if l.refused { // a whole request may be buffered with the PROXY header
		return 0, io.EOF
	}
	return l.Conn.Read(b)
}

// onFirstRead counts a deferred address and throttles the connection.
func (l *lingerConn) onFirstRead() {
	if l.deferredAddr {
		l.refused = l.counter.admitAddress(l.outer, addrPort(l.RemoteAddr()))
	}
	l.counter.mu.Lock()
	entry := l.counter.conns[l.outer]
	l.counter.mu.Unlock()
	entry.throttle(nil)
}

func (l *lingerConn) Write(b []byte) (int, error) {
	l.written.Store(true)
	return l.Conn.Write(b)
}

// CloseWrite is used by http.Server when it drains a connection itself.
func (l *lingerConn) CloseWrite() error {
	if tcp, ok := l.TCPConn(); ok {
		return tcp.CloseWrite()
	}
	return nil
}

// Close closes the connection. If a response is in flight, it first waits briefly for the
// client to close its side.
func (l *lingerConn) Close() error {
	if tcp, ok := l.TCPConn(); ok && l.written.Load() && !l.skipLinger.Load() {
		l.counter.linger(l.outer, tcp)
	}
	return l.Conn.Close()
}

// NetConn returns the underlying connection, like tls.Conn.NetConn. Closing that connection
// does not linger.
func (l *lingerConn) NetConn() net.Conn { return l.Conn }

// TCPConn returns the underlying TCP connection, also through a PROXY protocol wrapper.
func (l *lingerConn) TCPConn() (*net.TCPConn, bool) {
	if inner, ok := l.Conn.(interface{ TCPConn() (*net.TCPConn, bool) }); ok {
		return inner.TCPConn()
	}
	tcp, ok := l.Conn.(*net.TCPConn)
	return tcp, ok
}

// setState records what state s means for lingering and for the next read deadline.
func (l *lingerConn) setState(s http.ConnState) {
	l.skipLinger.Store(s == http.StateIdle || s == http.StateHijacked)
	l.becameIdle.Store(s == http.StateIdle)
}

// setLingerState calls setState on the lingerConn within conn, if there is one.
func setLingerState(conn net.Conn, s http.ConnState) {
	if l, ok := findLayer[interface{ setState(http.ConnState) }](conn); ok {
		l.setState(s)
	}
}

// linger half-closes the connection and discards input until the client closes too. The
// connection still uses a descriptor and counts toward the total, but not toward its address,
// so that the client can reconnect immediately.
func (c *Counter) linger(outer net.Conn, tcp *net.TCPConn) {
	select {
	case c.lingerSlots <- struct{}{}:
		defer func() { <-c.lingerSlots }()
	default:
		return
	}
	c.mu.Lock()
	if entry := c.conns[outer]; entry != nil {
		entry.releaseAddressLocked()
	}
	c.mu.Unlock()
	if tcp.CloseWrite() == nil {
		_ = tcp.SetReadDeadline(time.Now().Add(lingerTime))
		_, _ = io.CopyN(io.Discard, tcp, lingerBytes)
	}
}
