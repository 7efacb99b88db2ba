package history

import (
	"context"

	"github.com/nats-io/nats.go"
)

// smallReadsPerConn is how many small reads a connection may have in flight, in addition to one
// batch.
const smallReadsPerConn = 4

// pool lends out connections. nats-server 2.15.2 runs a read in the requesting connection's
// read loop, so a second batch on the same connection would only wait there, with its reply in
// memory.
type pool chan *nats.Conn

func newPool(each int, conns []*nats.Conn) pool {
	p := make(pool, each*len(conns))
	for range each {
		for _, nc := range conns {
			p <- nc
		}
	}
	return p
}

// acquire waits for a free connection. Waiters are served in order, and get the connection that
// has been free the longest.
func (p pool) acquire(ctx context.Context) (*nats.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	select {
	case nc := <-p:
		return nc, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (p pool) release(nc *nats.Conn) { p <- nc }

// newSearchSlots returns the semaphore that limits concurrent searches. More than one for each connection
// would be no faster, and publishers would wait behind them for the CPU. In a cluster, a search also
// waits for other nodes.
func newSearchSlots(conns []*nats.Conn) chan struct{} {
	if conns[0].ConnectedClusterName() != "" {
		return make(chan struct{}, smallReadsPerConn*len(conns))
	}
	return make(chan struct{}, len(conns))
}
