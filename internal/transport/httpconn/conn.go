package httpconn

import (
	"container/list"
	"net"
	"net/netip"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Conn is a Counter's record of one connection. A nil Conn counts toward no limit. It is safe
// for concurrent use.
type Conn struct {
	counter *Counter

	// Guarded by Counter.mu.
	conn     net.Conn     // nil once hijacked
	network  netip.Prefix // invalid if the address is exempt or unknown
	counted  bool         // counted in Options.Addresses
	spare    bool         // accepted above its address's limit
	served   bool         // has served a request
	exempted bool         // the last request was exempt from the address limit
	hijacked bool
	released bool

	idle, idleInNetwork *list.Element // nil while busy
}

// CheckTotalLimit checks the total connection limit. While it is exceeded, every connection
// gets a refusal.
func (c *Conn) CheckTotalLimit() limit.Result {
	if c == nil {
		return limit.Result{}
	}
	c.counter.mu.Lock()
	defer c.counter.mu.Unlock()
	return c.counter.checkTotalLocked()
}

// IsCountedFor reports whether the connection counts toward the given address. A spare
// connection is counted now if a slot has become free or an idle connection can be evicted.
func (c *Conn) IsCountedFor(network netip.Prefix) bool {
	if c == nil {
		return false
	}
	c.counter.mu.Lock()
	var idle *Conn
	if c.spare && c.network == network {
		idle, _ = c.countLocked()
		if c.counted {
			c.releaseSpareLocked()
		}
	}
	counts := c.counted && c.network == network
	c.counter.mu.Unlock()
	idle.close()
	return counts
}

// Release reports that a hijacked connection has ended. It does nothing for other connections.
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

// close closes an evicted connection.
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

// countLocked counts the connection toward its address if a slot is available. The caller must
// close the idle connection evicted for it, if any.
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

// takeSpareLocked takes one of the address's spare slots, and reports whether one was
// available.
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

// setHijackedLocked marks the connection as hijacked. Its new owner must call Release, and has
// already counted it toward the address if it was spare.
func (c *Conn) setHijackedLocked() {
	c.setBusyLocked()
	c.releaseSpareLocked()
	c.hijacked = true
	delete(c.counter.conns, c.conn)
	c.conn = nil
}

// releaseLocked releases all of the connection's slots. It is idempotent.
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

// releaseAddressLocked releases the connection's per-address slot.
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
