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

// Defaults of Options, and what an address may have beyond its limit.
const (
	DefaultSpare    = 64
	SparePerAddress = 4
)

// Options of a Counter. The zero value of a field means its default.
type Options struct {
	// Addresses counts by address, together with what others count there.
	// Default: no address is counted.
	Addresses *limit.Counters[netip.Prefix]

	// Together is the limit on all. Default: none.
	Total limit.Rule

	// Spare is how many more than Together are taken, to be told so. Default 64.
	Spare int

	// Turns has connections and requests of an address come one after the other, when
	// they are more than that lets pass. Default: nobody waits.
	RequestRates *limit.Rates[netip.Prefix]

	// Exempt is true for an address that counts only together with all: a proxy's.
	// Default: none is.
	Exempt func(netip.Addr) bool

	// OnHit hears of a limit at which a connection is closed, or would be in
	// dry-run. It must not block. Default: nobody hears.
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

// Counter counts the connections of an http.Server: its State, Context and Handler
// belong there. Safe for concurrent use.
type Counter struct {
	opts        Options
	lingerSlots chan struct{} // holds a value for each connection that lingers
	released    chan struct{} // has a value when a connection has gone
	waits       atomic.Uint64 // for their turn, so far

	authenticated func(*http.Request) bool // see ExemptRequests; nil for none

	mu           sync.Mutex // guards what follows and the fields of every Conn
	conns        map[net.Conn]*Conn
	total        int
	idle         *list.List // of *Conn, the one that is idle for longest in front
	networks     map[netip.Prefix]*networkState
	waitTimedOut bool // the last one above Options.Spare waited in vain
}

// network is what an address has beside its count.
type networkState struct {
	idle  *list.List // as Counter.idle
	spare int        // connections above the limit
}

// New returns a Counter that has counted nothing.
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

// Context is http.Server.ConnContext.
func (c *Counter) Context(ctx context.Context, conn net.Conn) context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	return context.WithValue(ctx, contextKey{}, c.entryLocked(conn))
}

// From is the connection of a request; nil where none is counted, which counts for
// nothing.
func FromContext(ctx context.Context) *Conn {
	conn, _ := ctx.Value(contextKey{}).(*Conn)
	return conn
}

// newLocked is the connection's entry: Context and StateNew come in this order, and
// the first one makes it.
func (c *Counter) entryLocked(conn net.Conn) *Conn {
	entry := c.conns[conn]
	if entry == nil {
		entry = &Conn{counter: c, conn: conn}
		c.conns[conn] = entry
		c.total++
	}
	return entry
}

// State is http.Server.ConnState.
func (c *Counter) State(conn net.Conn, s http.ConnState) {
	setLingerState(conn, s)
	if s == http.StateNew {
		c.admit(conn)
		return
	}
	c.mu.Lock()
	entry := c.conns[conn]
	if entry == nil { // it has given way, and is closed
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
	if overLimit { // there is no room to wait for another request
		closeImmediately(conn)
	}
}

// arrive counts a new connection, and makes room for it or closes it.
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

// overLocked is true while there are more than can be told that there is no room.
func (c *Counter) spareExhaustedLocked() bool { return c.total > c.opts.Total.Value+c.opts.Spare }

// spareTime is how long one above Options.Spare waits for another to go. Who was answered
// and whose end the server has not come to yet is among those.
const spareWaitTimeout = time.Second

// awaitSpare is true once there are no more than can be answered. The listener waits
// meanwhile, and who comes then waits in the kernel, where it takes no descriptor: there is
// no room for anybody. After one that waited in vain none does, until there is room again,
// so that silent connections hold up the listener once.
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

// locate counts a connection for its address, and makes room for it there or closes
// it.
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

// roomLocked says whether there are more than there may be together.
func (c *Counter) checkTotalLocked() limit.Result {
	rule := c.opts.Total
	if rule.Value < 0 || c.total <= rule.Value {
		return limit.Result{}
	}
	return limit.Result{Name: limit.Connections, Limit: rule.Value, Used: c.total - 1, Wanted: 1, Dry: rule.DryRun}
}

// Handler has requests wait for their turn, and the answers of next end a connection that
// there is no room for.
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

// Usage says how many connections there are together; the limit is negative for none.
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

// addrPort is the address of a TCP connection's end; the zero value for another.
func addrPort(a net.Addr) netip.AddrPort {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.AddrPort()
	}
	return netip.AddrPort{}
}
