//go:build e2e

package test

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"
)

// network is what lies between clients and server: a TCP listener that takes each
// connection on to the server, wherever that is just now, or to one of several, and can
// be broken in the ways that networks break.
type faultProxy struct {
	listener *net.TCPListener

	mu      sync.Mutex   // guards what follows
	targets []string     // of the servers; none while there are none
	conns   []*proxyConn // in the order of their connections
	closed  bool
	opened  int // connections so far
	group   sync.WaitGroup
}

// link is one connection through the network.
type proxyConn struct {
	client, server *net.TCPConn
	gate           flowGate
	closeOnce      sync.Once
}

// gate holds what flows. A gate that is shut for good loses everything, the ends
// of connections included: that is how a network dies without a FIN.
type flowGate struct {
	mu           sync.Mutex // guards what follows
	cond         *sync.Cond
	stalledUntil time.Time // until then
	blackholed   bool      // for good
	closed       bool      // nobody needs it any more
}

func startProxy(t testing.TB) *faultProxy {
	t.Helper()
	return startProxyAt(t, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
}

func startProxyAt(t testing.TB, address *net.TCPAddr, targets ...string) *faultProxy {
	t.Helper()
	l, err := net.ListenTCP("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	n := &faultProxy{listener: l, targets: targets}
	n.group.Go(n.accept)
	t.Cleanup(n.close)
	return n
}

func (n *faultProxy) address() string { return n.listener.Addr().String() }

// setTarget says where the server is. With several addresses each connection goes to one
// that chance picks; with none it is refused.
func (n *faultProxy) setTarget(addresses ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.targets = addresses
}

func (n *faultProxy) accept() {
	for {
		client, err := n.listener.AcceptTCP()
		if err != nil {
			return
		}
		n.group.Go(func() { n.forward(client) })
	}
}

func (n *faultProxy) forward(client *net.TCPConn) {
	n.mu.Lock()
	target := ""
	if len(n.targets) > 0 {
		target = n.targets[rand.IntN(len(n.targets))]
	}
	n.opened++
	n.mu.Unlock()
	server, err := net.Dial("tcp", target)
	if err != nil {
		resetConn(client)
		return
	}
	l := &proxyConn{client: client, server: server.(*net.TCPConn)}
	l.gate.cond = sync.NewCond(&l.gate.mu)
	if !n.add(l) {
		l.cut()
		return
	}
	defer n.remove(l)
	var both sync.WaitGroup
	both.Go(func() { l.copy(l.server, l.client) })
	both.Go(func() { l.copy(l.client, l.server) })
	both.Wait()
	l.client.Close()
	l.server.Close()
}

func (n *faultProxy) add(l *proxyConn) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return false
	}
	n.conns = append(n.conns, l)
	return true
}

func (n *faultProxy) remove(l *proxyConn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conns = slices.DeleteFunc(n.conns, func(other *proxyConn) bool { return other == l })
}

// flow takes what comes from one side to the other, its end included.
func (l *proxyConn) copy(to, from *net.TCPConn) {
	buf := make([]byte, 16<<10)
	for {
		count, err := from.Read(buf)
		if !l.gate.wait() {
			return
		}
		if _, werr := to.Write(buf[:count]); werr != nil {
			l.cut()
			return
		}
		if errors.Is(err, io.EOF) {
			to.CloseWrite()
			return
		}
		if err != nil {
			l.cut()
			return
		}
	}
}

// pass waits until the gate is open. It is false when the link has ended.
func (g *flowGate) wait() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for !g.closed && (g.blackholed || time.Now().Before(g.stalledUntil)) {
		g.cond.Wait()
	}
	return !g.closed
}

// The ways to break a link.

// cut ends it on both sides at once, as a proxy that crashes does.
func (l *proxyConn) cut() { l.finish(func() { resetConn(l.client); resetConn(l.server) }) }

// silence loses everything from now on, and tells neither side.
func (l *proxyConn) blackhole() {
	l.gate.mu.Lock()
	defer l.gate.mu.Unlock()
	l.gate.blackholed = true
}

// loseServer ends the server's side; the client is left with a connection that
// nobody answers on. loseClient is the other half.
func (l *proxyConn) resetServer() { l.blackhole(); resetConn(l.server) }
func (l *proxyConn) resetClient() { l.blackhole(); resetConn(l.client) }

// stall holds everything back for a while.
func (l *proxyConn) stall(d time.Duration) {
	l.gate.mu.Lock()
	defer l.gate.mu.Unlock()
	l.gate.stalledUntil = time.Now().Add(d)
	time.AfterFunc(d, func() { l.gate.cond.Broadcast() })
}

func (l *proxyConn) finish(end func()) {
	l.closeOnce.Do(func() {
		end()
		l.gate.mu.Lock()
		defer l.gate.mu.Unlock()
		l.gate.closed = true
		l.gate.cond.Broadcast()
	})
}

func resetConn(c *net.TCPConn) {
	c.SetLinger(0) // an error means that it has ended
	c.Close()
}

// pick returns a link that still carries something; nil when there is none.
func (n *faultProxy) pick(random *rand.Rand) *proxyConn {
	n.mu.Lock()
	defer n.mu.Unlock()
	healthy := slices.DeleteFunc(slices.Clone(n.conns), func(l *proxyConn) bool { return !l.isHealthy() })
	if len(healthy) == 0 {
		return nil
	}
	return healthy[random.IntN(len(healthy))]
}

func (l *proxyConn) isHealthy() bool {
	l.gate.mu.Lock()
	defer l.gate.mu.Unlock()
	return !l.gate.blackholed && !l.gate.closed && !time.Now().Before(l.gate.stalledUntil)
}

// heal ends every stall; what is dead stays dead.
func (n *faultProxy) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.conns {
		l.gate.mu.Lock()
		l.gate.stalledUntil = time.Time{}
		l.gate.cond.Broadcast()
		l.gate.mu.Unlock()
	}
}

func (n *faultProxy) close() {
	n.listener.Close()
	n.mu.Lock()
	n.closed = true
	links := slices.Clone(n.conns)
	n.mu.Unlock()
	for _, l := range links {
		l.cut()
	}
	n.group.Wait()
}
