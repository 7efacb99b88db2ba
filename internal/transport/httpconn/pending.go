package httpconn

import (
	"net"
	"net/http"
	"sync"
)

// PendingConns tracks HTTP connections whose first request is incomplete, so that they can be
// closed on shutdown. Otherwise http.Server.Shutdown waits until each is five seconds old,
// which delays disconnecting all other clients.
type PendingConns struct {
	mu     sync.Mutex // guards the fields below
	conns  map[net.Conn]struct{}
	closed bool
}

// NewPendingConns returns an empty set.
func NewPendingConns() *PendingConns { return &PendingConns{conns: map[net.Conn]struct{}{}} }

// State is the hook for http.Server.ConnState.
func (c *PendingConns) State(conn net.Conn, s http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case s != http.StateNew:
		delete(c.conns, conn)
	case c.closed:
		closeImmediately(conn)
	default:
		c.conns[conn] = struct{}{}
	}
}

// Close closes the pending connections, including those that are accepted but reported later.
func (c *PendingConns) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for conn := range c.conns {
		closeImmediately(conn)
	}
}
