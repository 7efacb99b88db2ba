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
	lingerTime  = time.Second
	lingerBytes = 256 << 10
	lingersMost = 16 // connections at a time; one more is closed at once
)

// lingering is a connection that is not closed while its last answer is on its way:
// closing with input unread resets it, and a reset takes from the other side what it has
// not read yet (RFC 9112, section 9.6). http.Server thinks of that for some answers, and
// not for what it refuses by itself.
type lingering struct {
	net.Conn
	counter *Counter
	shown   net.Conn    // what the HTTP server knows it by
	late    bool        // it is not counted for its address before it is read
	begun   sync.Once   // something was to be read
	refused bool        // it was closed when it was counted; set by begun
	said    atomic.Bool // something was written
	settled atomic.Bool // no answer is on its way: it is idle, or taken over
}

// Lingering wraps a connection so that the answer before its end arrives. The HTTP server
// must get what is returned, which over has made of the wrapped one; nil leaves it as it
// is.
func (c *Counter) Lingering(conn net.Conn, over func(net.Conn) net.Conn) net.Conn {
	return (&lingering{Conn: conn, counter: c}).shownBy(over)
}

func (l *lingering) shownBy(over func(net.Conn) net.Conn) net.Conn {
	l.shown = l
	if over != nil {
		l.shown = over(l)
	}
	return l.shown
}

func (l *lingering) Read(b []byte) (int, error) {
	l.begun.Do(l.begin)
	if l.refused { // what was read along with its PROXY header may be a whole request
		return 0, io.EOF
	}
	return l.Conn.Read(b)
}

// begin comes before the first byte is read.
func (l *lingering) begin() {
	if l.late {
		l.refused = l.counter.locate(l.shown, addrPort(l.RemoteAddr()))
	}
	l.counter.mu.Lock()
	held := l.counter.conns[l.shown]
	l.counter.mu.Unlock()
	held.awaitTurn(nil)
}

func (l *lingering) Write(b []byte) (int, error) {
	l.said.Store(true)
	return l.Conn.Write(b)
}

// CloseWrite is what http.Server looks for where it waits by itself.
func (l *lingering) CloseWrite() error {
	if tcp, ok := l.TCPConn(); ok {
		return tcp.CloseWrite()
	}
	return nil
}

// Close waits, bounded, until the other side has closed its own.
func (l *lingering) Close() error {
	if tcp, ok := l.TCPConn(); ok && l.said.Load() && !l.settled.Load() {
		l.counter.linger(l.shown, tcp)
	}
	return l.Conn.Close()
}

// NetConn is the connection below, as tls.Conn has it: closing that waits for nobody.
func (l *lingering) NetConn() net.Conn { return l.Conn }

// TCPConn is the TCP connection below, as the wrapper that reads a PROXY header tells it.
func (l *lingering) TCPConn() (*net.TCPConn, bool) {
	if below, ok := l.Conn.(interface{ TCPConn() (*net.TCPConn, bool) }); ok {
		return below.TCPConn()
	}
	tcp, ok := l.Conn.(*net.TCPConn)
	return tcp, ok
}

// settle notes whether an answer may be on its way in the state.
func (l *lingering) settle(s http.ConnState) {
	l.settled.Store(s == http.StateIdle || s == http.StateHijacked)
}

// settle is that of what Lingering or Late has returned, and nothing for any other.
func settle(conn net.Conn, s http.ConnState) {
	for {
		if l, ok := conn.(interface{ settle(http.ConnState) }); ok {
			l.settle(s)
			return
		}
		below, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return
		}
		conn = below.NetConn()
	}
}

// linger ends this side and reads on until the other one has ended too. Meanwhile the
// connection counts together with all, as it takes a descriptor, and no more for its
// address, which may come again at once.
func (c *Counter) linger(shown net.Conn, tcp *net.TCPConn) {
	select {
	case c.lingers <- struct{}{}:
		defer func() { <-c.lingers }()
	default:
		return
	}
	c.mu.Lock()
	if held := c.conns[shown]; held != nil {
		held.leaveAddressLocked()
	}
	c.mu.Unlock()
	if tcp.CloseWrite() == nil {
		_ = tcp.SetReadDeadline(time.Now().Add(lingerTime))
		_, _ = io.CopyN(io.Discard, tcp, lingerBytes)
	}
}
