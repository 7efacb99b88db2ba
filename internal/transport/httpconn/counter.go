package httpconn

import (
	"container/list"
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/options"
)

// Spare connections accepted above the total limit (by default) and above the per-address
// limit.
const (
	DefaultSpare    = 64
	SparePerAddress = 4
)

// Options configures a Counter. The zero value of a field selects its default.
type Options struct {
	// Addresses counts connections per address, and may be shared with other components.
	// Default: unlimited.
	Addresses *limit.Counters[netip.Prefix]

	// Total limits the number of all connections. Default: unlimited.
	Total limit.Rule

	// Spare is the number of connections accepted beyond Total in order to send them an error.
	// Default 64.
	Spare int

	// RequestRates limits the rate of connections and requests per address; excess ones are
	// delayed. Default: unlimited.
	RequestRates *limit.Rates[netip.Prefix]

	// Exempt reports whether an address, such as a proxy's, counts only toward the total.
	// Default: none does.
	Exempt func(netip.Addr) bool

	// OnHit is called when a limit closes a connection, or would do so in a dry run. It is
	// optional and must not block.
	OnHit func(limit.Result, netip.AddrPort)
}

func (o Options) withDefaults() Options {
	unlimited := limit.Rule{Value: limit.Unlimited}
	return options.Fill(o, Options{
		Addresses:    limit.NewCounters[netip.Prefix](limit.ConnectionsPerAddress, unlimited),
		Total:        unlimited,
		Spare:        DefaultSpare,
		RequestRates: limit.NewRates[netip.Prefix](limit.UpgradesPerAddress, unlimited),
		Exempt:       func(netip.Addr) bool { return false },
		OnHit:        func(limit.Result, netip.AddrPort) {},
	})
}

// Counter counts the connections of an http.Server, which must use its State, Context and
// Handler methods. It is safe for concurrent use.
type Counter struct {
	opts        Options
	lingerSlots chan struct{} // semaphore for lingering connections
	released    chan struct{} // signaled when a connection is released
	waits       atomic.Uint64 // total number of throttled connections and requests

	authenticated func(*http.Request) bool // see ExemptRequests; nil for none
	proxyIdle     proxyIdle                // see SetProxyIdleTimeout

	mu           sync.Mutex // guards the fields below and those of every Conn
	conns        map[net.Conn]*Conn
	total        int
	idle         *list.List // of *Conn, longest idle first
	networks     map[netip.Prefix]*networkState
	waitTimedOut bool // the last wait in awaitSpare timed out
}

// networkState holds the idle and spare connections of one address.
type networkState struct {
	idle  *list.List // ordered like Counter.idle
	spare int        // connections above the limit
}

// New returns an empty Counter.
func New(opts Options) *Counter {
	return &Counter{
		opts:        opts.withDefaults(),
		lingerSlots: make(chan struct{}, maxLingering),
		released:    make(chan struct{}, 1),
		conns:       map[net.Conn]*Conn{},
		idle:        list.New(),
		networks:    map[netip.Prefix]*networkState{},
	}
}

type contextKey struct{}

// Context is the hook for http.Server.ConnContext.
func (c *Counter) Context(ctx context.Context, conn net.Conn) context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	return context.WithValue(ctx, contextKey{}, c.entryLocked(conn))
}

// FromContext returns the connection of a request, or nil if connections are not counted.
func FromContext(ctx context.Context) *Conn {
	conn, _ := ctx.Value(contextKey{}).(*Conn)
	return conn
}

// entryLocked returns the connection's entry, creating it if needed. The server calls Context
// first, then State with StateNew.
func (c *Counter) entryLocked(conn net.Conn) *Conn {
	entry := c.conns[conn]
	if entry == nil {
		entry = &Conn{counter: c, conn: conn}
		c.conns[conn] = entry
		c.total++
	}
	return entry
}

// State is the hook for http.Server.ConnState.
func (c *Counter) State(conn net.Conn, s http.ConnState) {
	setLingerState(conn, s)
	if s == http.StateNew {
		c.admit(conn)
		return
	}
	c.mu.Lock()
	entry := c.conns[conn]
	if entry == nil { // already evicted and closed
		c.mu.Unlock()
		return
	}
	overLimit := false
	switch s {
	case http.StateActive:
		entry.setBusyLocked()
	case http.StateIdle:
		if overLimit = entry.isOverLimitLocked(); !overLimit {
			entry.setIdleLocked()
		}
	case http.StateHijacked:
		entry.setHijackedLocked()
	case http.StateClosed:
		entry.releaseLocked()
	}
	c.mu.Unlock()
	if overLimit { // over the limit, so no keep-alive
		closeImmediately(conn)
	}
}

// admit counts a new connection. At the limit, it evicts an idle connection or closes the new
// one.
func (c *Counter) admit(conn net.Conn) {
	var from netip.AddrPort
	if !hasDeferredAddr(conn) {
		from = addrPort(conn.RemoteAddr())
	}
	c.mu.Lock()
	c.entryLocked(conn)
	var idle *Conn
	v := c.checkTotalLocked()
	if v.Hit() {
		if idle = longestIdle(c.idle); idle != nil {
			idle.releaseLocked()
			v = c.checkTotalLocked()
		}
	}
	reject := v.Refused() && c.spareExhaustedLocked()
	c.waitTimedOut = c.waitTimedOut && reject
	c.mu.Unlock()

	idle.close()
	reject = reject && !c.awaitSpare()
	if v.Dry || reject {
		c.opts.OnHit(v, from)
	}
	if reject {
		closeImmediately(conn)
		return
	}
	c.admitAddress(conn, from)
}

// spareExhaustedLocked reports whether the connections exceed the total limit plus the spare
// slots.
func (c *Counter) spareExhaustedLocked() bool { return c.total > c.opts.Total.Value+c.opts.Spare }

// spareWaitTimeout is how long a connection beyond Options.Spare waits for a slot. Slots may be
// held by connections that have been answered but not yet closed.
const spareWaitTimeout = time.Second

// awaitSpare waits for a spare slot and reports whether one became free. It blocks the
// listener, so further connections wait in the kernel's backlog, where they use no descriptor.
// After a timeout it does not wait again until a slot is free, so that silent connections stall
// the listener only once.
func (c *Counter) awaitSpare() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	timer := time.NewTimer(spareWaitTimeout)
	defer timer.Stop()
	for c.spareExhaustedLocked() && !c.waitTimedOut {
		c.mu.Unlock()
		timedOut := false
		select {
		case <-c.released:
		case <-timer.C:
			timedOut = true
		}
		c.mu.Lock()
		c.waitTimedOut = timedOut
	}
	return !c.spareExhaustedLocked()
}

// admitAddress counts a connection toward its address. At the limit, it evicts an idle
// connection of that address or closes the new one.
func (c *Counter) admitAddress(conn net.Conn, from netip.AddrPort) (closed bool) {
	if !from.IsValid() || c.opts.Exempt(from.Addr()) {
		return false
	}
	c.mu.Lock()
	entry := c.conns[conn]
	if entry == nil {
		c.mu.Unlock()
		return false
	}
	entry.network = limit.Network(from.Addr())
	idle, v := entry.countLocked()
	reject := v.Refused() && !entry.takeSpareLocked()
	c.mu.Unlock()

	idle.close()
	if v.Dry || reject {
		c.opts.OnHit(v, from)
	}
	if reject {
		closeImmediately(conn)
	}
	return reject
}

// checkTotalLocked checks the total connection limit.
func (c *Counter) checkTotalLocked() limit.Result {
	rule := c.opts.Total
	if rule.Value < 0 || c.total <= rule.Value {
		return limit.Result{}
	}
	return limit.Result{Name: limit.Connections, Limit: rule.Value, Used: c.total - 1, Wanted: 1, Dry: rule.DryRun}
}

// Handler wraps next to throttle requests, and to close connections that are over a limit after
// their response.
func (c *Counter) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn := FromContext(r.Context())
		switch {
		case c.authenticated != nil && c.authenticated(r):
			conn.exempt()
		case conn.endExemption():
			conn.throttle(r.Context().Done())
		default:
			return // the connection was closed
		}
		if conn.isOverLimit() {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// Usage returns the total number of connections and their limit, which is negative if there is
// none.
func (c *Counter) Usage() limit.Usage {
	c.mu.Lock()
	defer c.mu.Unlock()
	return limit.Usage{Name: limit.Connections, Limit: c.opts.Total.Value, Used: c.total, DryRun: c.opts.Total.DryRun}
}

func longestIdle(idle *list.List) *Conn {
	if e := idle.Front(); e != nil {
		return e.Value.(*Conn)
	}
	return nil
}

// addrPort converts a TCP address. It returns the zero value for other addresses.
func addrPort(a net.Addr) netip.AddrPort {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.AddrPort()
	}
	return netip.AddrPort{}
}
