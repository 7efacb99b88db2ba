package httpconn

import (
	"container/list"
	"net"
	"net/netip"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Conn is one connection. A nil one counts for nothing. Safe for concurrent use.
type Conn struct {
	counter *Counter

	// Guarded by Counter.mu.
	conn     net.Conn     // nil once it is taken over
	network  netip.Prefix // invalid for one that is nobody's
	counted  bool         // among Options.Addresses
	spare    bool         // above the limit of its address
	served   bool         // it has had a request
	exempted bool         // its last request was exempt, so it does not count for its address
	hijacked bool
	released bool

	idle, idleInNetwork *list.Element // nil while it is busy
}

// Room says whether there is room for it among all. The Verdict is Refused for every
// connection while there are too many.
func (c *Conn) CheckTotalLimit() limit.Result {
	if c == nil {
		return limit.Result{}
	}
	c.counter.mu.Lock()
	defer c.counter.mu.Unlock()
	return c.counter.checkTotalLocked()
}

// CountsFor is true when it is counted for the address, or is now: one above the
// limit when it came is, if there is room meanwhile or an idle one gives way.
func (c *Conn) IsCountedFor(network netip.Prefix) bool {
	if c == nil {
		return false
	}
	c.counter.mu.Lock()
	var idle *Conn
	if c.spare && c.network == network {
		if idle, _ = c.countLocked(); c.counted {
			c.releaseSpareLocked()
		}
	}
	counts := c.counted && c.network == network
	c.counter.mu.Unlock()
	idle.close()
	return counts
}

// Ended tells of the end of a connection that was taken over from the HTTP server.
// Of any other it changes nothing.
func (c *Conn) Release() {
	if c == nil {
		return
	}
	c.counter.mu.Lock()
	defer c.counter.mu.Unlock()
	if c.hijacked {
		c.releaseLocked()
	}
}

func (c *Conn) isOverLimit() bool {
	if c == nil {
		return false
	}
	c.counter.mu.Lock()
	defer c.counter.mu.Unlock()
	return c.isOverLimitLocked()
}

func (c *Conn) isOverLimitLocked() bool { return c.spare || c.counter.checkTotalLocked().Refused() }

// close closes one that has given way.
func (c *Conn) close() {
	if c != nil {
		closeImmediately(c.conn)
	}
}

func (c *Conn) setIdleLocked() {
	if c.released || c.idle != nil {
		return
	}
	c.idle = c.counter.idle.PushBack(c)
	if c.counted {
		c.idleInNetwork = c.networkLocked().idle.PushBack(c)
	}
}

func (c *Conn) setBusyLocked() {
	if c.idle != nil {
		c.counter.idle.Remove(c.idle)
		c.idle = nil
	}
	if c.idleInNetwork != nil {
		c.networkLocked().idle.Remove(c.idleInNetwork)
		c.idleInNetwork = nil
		c.pruneNetworkLocked()
	}
}

// countLocked counts it for its address, if there is room. The idle one that has
// given way for it, if any, is the caller's to close.
func (c *Conn) countLocked() (idle *Conn, v limit.Result) {
	v = c.counter.opts.Addresses.Take(c.network)
	if n := c.counter.networks[c.network]; v.Refused() && n != nil {
		if idle = longestIdle(n.idle); idle != nil {
			idle.releaseLocked()
			v = c.counter.opts.Addresses.Take(c.network)
		}
	}
	c.counted = !v.Refused()
	return idle, v
}

// takeSpareLocked is false when its address has used up what it may have beyond its
// limit.
func (c *Conn) takeSpareLocked() bool {
	n := c.networkLocked()
	if n.spare >= SparePerAddress {
		return false
	}
	n.spare++
	c.spare = true
	return true
}

func (c *Conn) releaseSpareLocked() {
	if c.spare {
		c.spare = false
		c.networkLocked().spare--
		c.pruneNetworkLocked()
	}
}

// takenOverLocked: who took it over has counted it for the address if it was above
// the limit there, and tells of its end.
func (c *Conn) setHijackedLocked() {
	c.setBusyLocked()
	c.releaseSpareLocked()
	c.hijacked = true
	delete(c.counter.conns, c.conn)
	c.conn = nil
}

// goneLocked gives everything back. Again it does nothing.
func (c *Conn) releaseLocked() {
	if c.released {
		return
	}
	c.released = true
	c.releaseAddressLocked()
	c.counter.total--
	if !c.hijacked {
		delete(c.counter.conns, c.conn)
	}
	pause.Wake(c.counter.released)
}

// leaveAddressLocked gives back what it takes of its address.
func (c *Conn) releaseAddressLocked() {
	c.setBusyLocked()
	c.releaseSpareLocked()
	if c.counted {
		c.counted = false
		c.counter.opts.Addresses.Release(c.network)
	}
}

func (c *Conn) networkLocked() *networkState {
	n := c.counter.networks[c.network]
	if n == nil {
		n = &networkState{idle: list.New()}
		c.counter.networks[c.network] = n
	}
	return n
}

func (c *Conn) pruneNetworkLocked() {
	if n := c.counter.networks[c.network]; n != nil && n.idle.Len() == 0 && n.spare == 0 {
		delete(c.counter.networks, c.network)
	}
}
