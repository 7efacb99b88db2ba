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
func (n *PendingConns) State(conn net.Conn, s http.ConnState) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case s != http.StateNew:
		delete(n.conns, conn)
	case n.closed:
		closeImmediately(conn)
	default:
		n.conns[conn] = struct{}{}
	}
}

// Close closes the pending connections, including those that are accepted but reported later.
func (n *PendingConns) Close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = true
	for conn := range n.conns {
		closeImmediately(conn)
	}
}
