package httpconn

import (
	"net"
	"net/http"
	"sync"
)

// Newcomers are the HTTP connections whose first request has not come whole.
// http.Server.Shutdown waits for each until it is five seconds old, with all
// browsers waiting behind it for their own end; there is nothing to wait for.
type PendingConns struct {
	mu     sync.Mutex // guards what follows
	conns  map[net.Conn]struct{}
	closed bool
}

// NewNewcomers returns none.
func NewPendingConns() *PendingConns { return &PendingConns{conns: map[net.Conn]struct{}{}} }

// State is http.Server.ConnState.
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

// Close closes them, those too that the listener has taken and not told of yet.
func (n *PendingConns) Close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = true
	for conn := range n.conns {
		closeImmediately(conn)
	}
}
