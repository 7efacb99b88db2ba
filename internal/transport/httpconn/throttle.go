package httpconn

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// A request costs the server about 50 µs and a TLS handshake several times that, so a single
// address can saturate all CPUs. Excess connections and requests are delayed, not rejected, and
// other addresses are unaffected. The number of waiters is bounded by the address's connection
// limit, because rejected connections do not wait.

// throttle blocks until the rate limit of the connection's address allows another request, or
// done is closed.
func (c *Conn) throttle(done <-chan struct{}) {
	if c == nil {
		return
	}
	c.counter.mu.Lock()
	network := c.network
	refused := !c.counted && !c.spare
	c.counter.mu.Unlock()
	if refused || !network.IsValid() {
		return
	}
	if wait := c.counter.opts.RequestRates.Reserve(time.Now(), network); wait > 0 {
		c.counter.waits.Add(1)
		pause.For(done, wait)
	}
}

// Waits returns the total number of connections and requests that have been throttled.
func (c *Counter) Waits() uint64 { return c.waits.Load() }
