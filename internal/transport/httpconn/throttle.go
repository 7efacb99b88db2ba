package httpconn

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// A request costs the server some 50 µs, a TLS handshake several times that, and one address
// can send more of them than there are processors for. None is refused: each connection, and
// each request on it, waits for its turn, and nobody else does. So there are never more that
// wait than the address may have connections: one that is refused has no turn.

// awaitTurn returns when it is the turn of one more of the connection's address, or done is
// closed.
func (c *Conn) throttle(done <-chan struct{}) {
	if c == nil {
		return
	}
	c.counter.mu.Lock()
	network, refused := c.network, !c.counted && !c.spare
	c.counter.mu.Unlock()
	if refused || !network.IsValid() {
		return
	}
	if wait := c.counter.opts.RequestRates.Reserve(time.Now(), network); wait > 0 {
		c.counter.waits.Add(1)
		pause.For(done, wait)
	}
}

// Waits is how many connections and requests have waited for their turn so far.
func (c *Counter) Waits() uint64 { return c.waits.Load() }
