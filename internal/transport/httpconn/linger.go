package httpconn

import (
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// Bounds of what is still read of a connection that the server ends behind its answer.
const (
	lingerTime   = time.Second
	lingerBytes  = 256 << 10
	maxLingering = 16 // connections at a time; one more is closed at once
)

// lingering is a connection that is not closed while its last answer is on its way:
// closing with input unread resets it, and a reset takes from the other side what it has
// not read yet (RFC 9112, section 9.6). http.Server thinks of that for some answers, and
// not for what it refuses by itself.
type lingerConn struct {
	net.Conn
	counter      *Counter
	outer        net.Conn    // what the HTTP server knows it by
	deferredAddr bool        // it is not counted for its address before it is read
	firstRead    sync.Once   // something was to be read
	refused      bool        // it was closed when it was counted; set by begun
	written      atomic.Bool // something was written
	skipLinger   atomic.Bool // no answer is on its way: it is idle, or taken over
}

// Lingering wraps a connection so that the answer before its end arrives. The HTTP server
// must get what is returned, which over has made of the wrapped one; nil leaves it as it
// is.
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
	if l.refused { // what was read along with its PROXY header may be a whole request
		return 0, io.EOF
	}
	return l.Conn.Read(b)
}

// begin comes before the first byte is read.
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

// CloseWrite is what http.Server looks for where it waits by itself.
func (l *lingerConn) CloseWrite() error {
	if tcp, ok := l.TCPConn(); ok {
		return tcp.CloseWrite()
	}
	return nil
}

// Close waits, bounded, until the other side has closed its own.
func (l *lingerConn) Close() error {
	if tcp, ok := l.TCPConn(); ok && l.written.Load() && !l.skipLinger.Load() {
		l.counter.linger(l.outer, tcp)
	}
	return l.Conn.Close()
}

// NetConn is the connection below, as tls.Conn has it: closing that waits for nobody.
func (l *lingerConn) NetConn() net.Conn { return l.Conn }

// TCPConn is the TCP connection below, as the wrapper that reads a PROXY header tells it.
func (l *lingerConn) TCPConn() (*net.TCPConn, bool) {
	if inner, ok := l.Conn.(interface{ TCPConn() (*net.TCPConn, bool) }); ok {
		return inner.TCPConn()
	}
	tcp, ok := l.Conn.(*net.TCPConn)
	return tcp, ok
}

// settle notes whether an answer may be on its way in the state.
func (l *lingerConn) setState(s http.ConnState) {
	l.skipLinger.Store(s == http.StateIdle || s == http.StateHijacked)
}

// settle is that of what Lingering or Late has returned, and nothing for any other.
func setLingerState(conn net.Conn, s http.ConnState) {
	for {
		if l, ok := conn.(interface{ setState(http.ConnState) }); ok {
			l.setState(s)
			return
		}
		inner, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return
		}
		conn = inner.NetConn()
	}
}

// linger ends this side and reads on until the other one has ended too. Meanwhile the
// connection counts together with all, as it takes a descriptor, and no more for its
// address, which may come again at once.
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
