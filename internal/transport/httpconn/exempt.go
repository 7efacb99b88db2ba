package httpconn

import "net/http"

// ExemptRequests exempts a request from the per-address limits if authenticated returns true
// for it. Its connection still counts toward the total. authenticated runs before any limit
// applies, so it must be cheap and must not block. Call ExemptRequests before Handler.
func (c *Counter) ExemptRequests(authenticated func(*http.Request) bool) {
	c.authenticated = authenticated
}

// exempt stops counting the connection toward its address, and refunds the rate token that it
// used before its first request could be read.
func (c *Conn) exempt() {
	if c == nil {
		return
	}
	c.counter.mu.Lock()
	network := c.network
	refund := !c.served && (c.counted || c.spare)
	c.served = true
	c.exempted = network.IsValid()
	c.releaseAddressLocked()
	c.counter.mu.Unlock()
	if refund {
		c.counter.opts.RequestRates.Refund(network)
	}
}

// endExemption counts an exempt connection toward its address again. It returns false if the
// address is at its limit.
func (c *Conn) endExemption() bool {
	if c == nil {
		return true
	}
	c.counter.mu.Lock()
	recount := c.exempted && !c.released
	conn := c.conn
	c.served = true
	c.exempted = false
	c.counter.mu.Unlock()
	return !recount || !c.counter.admitAddress(conn, addrPort(conn.RemoteAddr()))
}
