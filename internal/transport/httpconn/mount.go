package httpconn

import (
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"sync"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/status"
)

// Mount serves a handler inside another program's http.Server, whose connections it cannot see. So
// each request counts as one connection until it ends, or until Release if it is hijacked. It is
// safe for concurrent use.
type Mount struct {
	counter *Counter
	next    http.Handler
	log     *slog.Logger

	requests lifecycle.Group

	mu    sync.Mutex // guards hosts
	hosts map[*http.Server]context.Context
}

// NewMount returns a Mount that applies the limits of c to the requests for next.
func NewMount(c *Counter, next http.Handler, log *slog.Logger) *Mount {
	return &Mount{counter: c, next: next, log: log, hosts: map[*http.Server]context.Context{}}
}

// Stop rejects new requests, and waits until the active ones have ended or ctx ends. It leaves
// WebSockets and event streams to the gateway.
func (m *Mount) Stop(ctx context.Context) error {
	m.requests.Cancel()
	return m.requests.Wait(ctx)
}

// ServeHTTP implements http.Handler.
func (m *Mount) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !m.requests.Enter() {
		refuse(w, r, status.ErrUnavailable, clienterr.UpgradeStopping())
		return
	}
	host := m.hostOf(r)
	r = withPort(r)
	writer := newMountedWriter(w, r, m.log)
	if writer.isCompressed {
		r = r.Clone(r.Context())
		r.Header.Del("Accept-Encoding")
	}
	defer writer.finish()
	m.serve(writer, r, host)
	if writer.stream != nil {
		writer.relay(host)
	}
}

// middlewareCompresses recognizes compression by the headers that it has set in advance. Some middleware
// would compress a compressed response again.
func middlewareCompresses(response http.Header) bool {
	vary := strings.ToLower(strings.Join(response.Values("Vary"), ","))
	return response.Get("Content-Encoding") != "" || strings.Contains(vary, "accept-encoding")
}

// withPort completes a RemoteAddr that middleware has replaced with the address from a proxy's
// header. Without a port, no limit would apply to the client.
func withPort(r *http.Request) *http.Request {
	address, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(r.RemoteAddr, "["), "]"))
	if err != nil {
		return r
	}
	r = r.WithContext(r.Context())
	r.RemoteAddr = netip.AddrPortFrom(address.Unmap(), 0).String()
	return r
}

// hostOf returns a context that ends when the request's server begins to shut down.
func (m *Mount) hostOf(r *http.Request) context.Context {
	server, _ := r.Context().Value(http.ServerContextKey).(*http.Server)
	if server == nil {
		return context.Background()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.hosts[server] == nil {
		ctx, cancel := context.WithCancel(context.Background())
		m.hosts[server] = ctx
		server.RegisterOnShutdown(cancel)
	}
	return m.hosts[server]
}

func (m *Mount) serve(w *mountedWriter, r *http.Request, host context.Context) {
	defer m.requests.Leave()
	conn, v := m.counter.admitRequest(r)
	defer conn.endRequest()
	if v.Refused() {
		kind := status.ErrLimited
		if v.Name == limit.Connections {
			kind = status.ErrUnavailable
		}
		refuse(w, r, kind, clienterr.UpgradeLimited(v))
		return
	}
	w.conn = conn
	conn.throttle(r.Context().Done())
	serving, cancel := context.WithCancel(m.requests.Context())
	defer cancel()
	defer context.AfterFunc(host, cancel)()
	m.next.ServeHTTP(w, r.WithContext(context.WithValue(context.WithValue(r.Context(), contextKey{}, conn), servingKey{}, serving)))
}

func refuse(w http.ResponseWriter, r *http.Request, kind *status.Error, reason *clienterr.UpgradeError) {
	w.Header().Set("Access-Control-Allow-Origin", "*") // any page may read this error
	httpapi.Fail(w, r, &httpapi.Error{Err: kind.Withf("%s", reason.Tagged()), RetryAfter: reason.RetryAfter})
}

// admitRequest counts a request as a new connection. The result is a refusal if the spare slots are
// taken too. The caller must call endRequest in any case.
func (c *Counter) admitRequest(r *http.Request) (*Conn, limit.Result) {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	exempt := err != nil || c.opts.Exempt(from.Addr())
	if !exempt && c.authenticated != nil {
		exempt = c.authenticated(r)
	}
	conn := &Conn{counter: c, served: true}
	var idle *Conn

	c.mu.Lock()
	c.total++
	v := c.checkTotalLocked()
	reject := v.Refused() && c.spareExhaustedLocked()
	if !reject && !exempt {
		conn.network = limit.Network(from.Addr())
		idle, v = conn.countLocked()
		reject = v.Refused() && !conn.takeSpareLocked()
	}
	c.mu.Unlock()

	idle.close()
	if v.Dry || reject {
		c.opts.OnHit(v, from)
	}
	if !reject {
		return conn, limit.Result{}
	}
	return conn, v
}

// hijackRequest keeps the request's slots until Release.
func (c *Conn) hijackRequest() {
	c.counter.mu.Lock()
	defer c.counter.mu.Unlock()
	c.setHijackedLocked()
}

func (c *Conn) endRequest() {
	c.counter.mu.Lock()
	defer c.counter.mu.Unlock()
	if !c.hijacked {
		c.releaseLocked()
	}
}
