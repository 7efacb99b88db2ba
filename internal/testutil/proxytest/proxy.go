// Package proxytest is a TCP proxy that breaks connections. The end-to-end tests and the scenario
// put it between clients and servers.
package proxytest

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

// Proxy is a TCP proxy between clients and servers that can inject network faults. Its
// targets can change while it runs.
type Proxy struct {
	listener *net.TCPListener
	// BytesPerSecond limits each direction of each connection, unless it is 0.
	BytesPerSecond atomic.Int64

	mu      sync.Mutex // guards the fields below
	targets []string   // server addresses; empty while no server is up
	conns   []*Conn    // oldest first
	closed  bool
	observe func(target string)
	group   sync.WaitGroup
}

// Conn is one connection through the proxy.
type Conn struct {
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

// Start starts a proxy on a free loopback port, without targets. It closes when the test ends.
func Start(t testing.TB) *Proxy {
	t.Helper()
	return StartAt(t, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
}

// StartAt is like Start, with a given address and targets.
func StartAt(t testing.TB, address *net.TCPAddr, targets ...string) *Proxy {
	t.Helper()
	l, err := net.ListenTCP("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	n := &Proxy{listener: l, targets: targets}
	n.group.Go(n.accept)
	t.Cleanup(n.Close)
	return n
}

// Address returns the host and port that clients connect to.
func (n *Proxy) Address() string { return n.listener.Addr().String() }

// SetTarget sets the server addresses. Each new connection goes to a random one, or is reset if
// there is none.
func (n *Proxy) SetTarget(addresses ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.targets = addresses
}

// Observe makes the proxy call f with the target of each new connection, or "" if there is none.
func (n *Proxy) Observe(f func(target string)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.observe = f
}

// Each calls do for every open connection.
func (n *Proxy) Each(do func(*Conn)) {
	n.mu.Lock()
	links := slices.Clone(n.conns)
	n.mu.Unlock()
	for _, l := range links {
		do(l)
	}
}

func (n *Proxy) accept() {
	for {
		client, err := n.listener.AcceptTCP()
		if err != nil {
			return
		}
		n.group.Go(func() { n.forward(client) })
	}
}

func (n *Proxy) forward(client *net.TCPConn) {
	n.mu.Lock()
	target := ""
	if len(n.targets) > 0 {
		target = n.targets[rand.IntN(len(n.targets))]
	}
	observe := n.observe
	n.mu.Unlock()
	if observe != nil {
		observe(target)
	}
	server, err := net.Dial("tcp", target)
	if err != nil {
		resetConn(client)
		return
	}
	l := &Conn{client: client, server: server.(*net.TCPConn)}
	l.gate.cond = sync.NewCond(&l.gate.mu)
	if !n.add(l) {
		l.Cut()
		return
	}
	defer n.remove(l)
	var both sync.WaitGroup
	both.Go(func() { l.copy(l.server, l.client, &n.BytesPerSecond) })
	both.Go(func() { l.copy(l.client, l.server, &n.BytesPerSecond) })
	both.Wait()
	l.client.Close()
	l.server.Close()
}

func (n *Proxy) add(l *Conn) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return false
	}
	n.conns = append(n.conns, l)
	return true
}

func (n *Proxy) remove(l *Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conns = slices.DeleteFunc(n.conns, func(other *Conn) bool { return other == l })
}

// copy forwards data in one direction, including the close.
func (l *Conn) copy(to, from *net.TCPConn, bytesPerSecond *atomic.Int64) {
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
			l.Cut()
			return
		}
		if errors.Is(err, io.EOF) {
			to.CloseWrite()
			return
		}
		if err != nil {
			l.Cut()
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

// Cut resets both sides at once, like a crashed proxy.
func (l *Conn) Cut() { l.finish(func() { resetConn(l.client); resetConn(l.server) }) }

// Blackhole drops all further traffic without notifying either side.
func (l *Conn) Blackhole() {
	l.gate.mu.Lock()
	defer l.gate.mu.Unlock()
	l.gate.blackholed = true
}

// ResetServer resets the server's side and leaves the client with a half-open connection.
// ResetClient does the opposite.
func (l *Conn) ResetServer() { l.Blackhole(); resetConn(l.server) }
func (l *Conn) ResetClient() { l.Blackhole(); resetConn(l.client) }

// Stall holds all traffic for d.
func (l *Conn) Stall(d time.Duration) {
	l.gate.mu.Lock()
	defer l.gate.mu.Unlock()
	l.gate.stalledUntil = time.Now().Add(d)
	time.AfterFunc(d, func() { l.gate.cond.Broadcast() })
}

func (l *Conn) finish(end func()) {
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

// Pick returns a random healthy connection, or nil if there is none.
func (n *Proxy) Pick(random *rand.Rand) *Conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	healthy := slices.DeleteFunc(slices.Clone(n.conns), func(l *Conn) bool { return !l.IsHealthy() })
	if len(healthy) == 0 {
		return nil
	}
	return healthy[random.IntN(len(healthy))]
}

// IsHealthy reports whether the connection carries traffic.
func (l *Conn) IsHealthy() bool {
	l.gate.mu.Lock()
	defer l.gate.mu.Unlock()
	return !l.gate.blackholed && !l.gate.closed && !time.Now().Before(l.gate.stalledUntil)
}

// Heal ends all stalls. Black-holed connections stay that way.
func (n *Proxy) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.conns {
		l.gate.mu.Lock()
		l.gate.stalledUntil = time.Time{}
		l.gate.cond.Broadcast()
		l.gate.mu.Unlock()
	}
}

// Close resets all connections and stops listening.
func (n *Proxy) Close() {
	n.listener.Close()
	n.mu.Lock()
	n.closed = true
	links := slices.Clone(n.conns)
	n.mu.Unlock()
	for _, l := range links {
		l.Cut()
	}
	n.group.Wait()
}
