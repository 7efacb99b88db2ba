package e2e

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// faultProxy is a TCP proxy between clients and servers that can inject network faults. Its
// targets can change while it runs.
type faultProxy struct {
	listener *net.TCPListener
	// bytesPerSecond limits each direction of each connection, unless it is 0.
	bytesPerSecond atomic.Int64

	mu      sync.Mutex   // guards the fields below
	targets []string     // server addresses; empty while no server is up
	conns   []*proxyConn // oldest first
	closed  bool
	opened  int // connections so far
	group   sync.WaitGroup
}

// proxyConn is one connection through the proxy.
type proxyConn struct {
	client, server *net.TCPConn
	gate           flowGate
	closeOnce      sync.Once
}

// flowGate stalls or drops a connection's traffic. A black-holed gate also drops the close,
// which simulates a network that fails without a FIN.
type flowGate struct {
	mu           sync.Mutex // guards the fields below
	cond         *sync.Cond
	stalledUntil time.Time // traffic is held until this time
	blackholed   bool      // permanent
	closed       bool      // the connection has ended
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

// setTarget sets the server addresses. Each new connection goes to a random one, or is reset if
// there is none.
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
	both.Go(func() { l.copy(l.server, l.client, &n.bytesPerSecond) })
	both.Go(func() { l.copy(l.client, l.server, &n.bytesPerSecond) })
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

// copy forwards data in one direction, including the close.
func (l *proxyConn) copy(to, from *net.TCPConn, bytesPerSecond *atomic.Int64) {
	buf := make([]byte, 16<<10)
	for {
		count, err := from.Read(buf)
		if rate := bytesPerSecond.Load(); rate > 0 {
			time.Sleep(time.Duration(count) * time.Second / time.Duration(rate))
		}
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

// wait blocks until the gate is open. It returns false if the connection has ended.
func (g *flowGate) wait() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for !g.closed && (g.blackholed || time.Now().Before(g.stalledUntil)) {
		g.cond.Wait()
	}
	return !g.closed
}

// cut resets both sides at once, like a crashed proxy.
func (l *proxyConn) cut() { l.finish(func() { resetConn(l.client); resetConn(l.server) }) }

// blackhole drops all further traffic without notifying either side.
func (l *proxyConn) blackhole() {
	l.gate.mu.Lock()
	defer l.gate.mu.Unlock()
	l.gate.blackholed = true
}

// resetServer resets the server's side and leaves the client with a half-open connection.
// resetClient does the opposite.
func (l *proxyConn) resetServer() { l.blackhole(); resetConn(l.server) }
func (l *proxyConn) resetClient() { l.blackhole(); resetConn(l.client) }

// stall holds all traffic for d.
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
	c.SetLinger(0) // fails only if already closed
	c.Close()
}

// pick returns a random healthy connection, or nil if there is none.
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

// heal ends all stalls. Black-holed connections stay that way.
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
