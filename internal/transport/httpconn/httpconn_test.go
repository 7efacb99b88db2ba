package httpconn_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is a real HTTP server whose connections are counted. /ok responds, /last responds and
// closes, /wait responds once released, and /take hijacks the connection.
type fixture struct {
	t         *testing.T
	counter   *httpconn.Counter
	addresses *limit.Counters[netip.Prefix]
	addr      string
	server    *http.Server
	release   chan struct{}
	waited    atomic.Int64 // number of /wait requests handled
	hijacked  chan func()  // functions that end a hijacked connection

	mu   sync.Mutex // guards hits
	hits []limit.Result
}

type options struct {
	perAddress, total, spare int
	rate                     int // connections and requests per second; 0 is unlimited
	dry                      bool
	exempt                   func(netip.Addr) bool
	wrap                     func(net.Listener, *httpconn.Counter) net.Listener
}

func newFixture(t *testing.T, o options) *fixture {
	t.Helper()
	if o.perAddress == 0 {
		o.perAddress = limit.Unlimited
	}
	r := &fixture{
		t: t, release: make(chan struct{}), hijacked: make(chan func(), 100),
		addresses: limit.NewCounters[netip.Prefix](limit.ConnectionsPerAddress, limit.Rule{Value: o.perAddress, DryRun: o.dry}),
	}
	if o.rate == 0 {
		o.rate = limit.Unlimited
	}
	r.counter = httpconn.New(httpconn.Options{
		RequestRates: limit.NewRates[netip.Prefix](limit.UpgradesPerAddress, limit.Rule{Value: o.rate}),
		Addresses:    r.addresses, Total: limit.Rule{Value: o.total, DryRun: o.dry}, Spare: o.spare, Exempt: o.exempt,
		OnHit: func(v limit.Result, _ netip.AddrPort) {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.hits = append(r.hits, v)
		},
	})
	mux := http.NewServeMux()
	mux.HandleFunc("/ok", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") })
	mux.HandleFunc("/last", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
		_, _ = io.WriteString(w, "last")
	})
	mux.HandleFunc("/room", func(w http.ResponseWriter, req *http.Request) {
		_, _ = fmt.Fprint(w, httpconn.FromContext(req.Context()).CheckTotalLimit().Name)
	})
	mux.HandleFunc("/counts", func(w http.ResponseWriter, req *http.Request) {
		network := limit.Network(netip.MustParseAddr("127.0.0.1"))
		_, _ = fmt.Fprint(w, httpconn.FromContext(req.Context()).IsCountedFor(network))
	})
	mux.HandleFunc("/wait", func(w http.ResponseWriter, _ *http.Request) {
		r.waited.Add(1)
		<-r.release
		_, _ = io.WriteString(w, "waited")
	})
	mux.HandleFunc("/take", func(w http.ResponseWriter, req *http.Request) {
		c := httpconn.FromContext(req.Context())
		conn, _, err := w.(http.Hijacker).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\n\r\n")
		r.hijacked <- func() { _ = conn.Close(); c.Release(); c.Release() }
	})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r.addr = l.Addr().String()
	if o.wrap != nil {
		l = o.wrap(l, r.counter)
	}
	r.server = &http.Server{Handler: r.counter.Handler(mux), ConnContext: r.counter.Context, ConnState: r.counter.State}
	done := make(chan struct{})
	go func() { defer close(done); _ = r.server.Serve(l) }()
	t.Cleanup(func() {
		_ = r.server.Close()
		<-done
		for len(r.hijacked) > 0 {
			(<-r.hijacked)()
		}
	})
	return r
}

type client struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func (r *fixture) dial() *client {
	r.t.Helper()
	conn, err := net.Dial("tcp", r.addr)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = conn.Close() })
	return &client{r.t, conn, bufio.NewReader(conn)}
}

func (c *client) send(path string) {
	_, _ = fmt.Fprintf(c.conn, "GET %s HTTP/1.1\r\nHost: x\r\n\r\n", path)
}

// readResponse returns the response body, or "closed" if there is none, and whether the
// connection is closing.
func (c *client) readResponse() (body string, last bool) {
	_ = c.conn.SetReadDeadline(time.Now().Add(testkit.WaitLimit))
	resp, err := http.ReadResponse(c.in, nil)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Helper()
		c.t.Fatal("no answer")
	}
	if err != nil {
		return "closed", true
	}
	if resp.StatusCode == http.StatusSwitchingProtocols {
		return "101", false
	}
	b, _ := io.ReadAll(resp.Body)
	return string(b), resp.Close
}

func (c *client) get(path string) (string, bool) {
	c.send(path)
	return c.readResponse()
}

func (c *client) mustGet(path, want string) {
	c.t.Helper()
	if got, _ := c.get(path); got != want {
		c.t.Fatalf("GET %s: %q, want %q", path, got, want)
	}
}

func (c *client) expectResponse(want string) {
	c.t.Helper()
	if got, _ := c.readResponse(); got != want {
		c.t.Fatalf("answer %q, want %q", got, want)
	}
}

// isClosed reports whether the server closes the connection within wait.
func (c *client) isClosed(wait time.Duration) bool {
	_ = c.conn.SetReadDeadline(time.Now().Add(wait))
	_, err := c.in.Peek(1)
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}

// waitIdle waits until n connections are idle.
func (r *fixture) waitIdle(n int) {
	r.t.Helper()
	testkit.Eventually(r.t, fmt.Sprint(n, " are idle"), func() bool { _, idle, _ := r.counter.Tracked(); return idle == n })
}

func (r *fixture) waitAllReleased() {
	r.t.Helper()
	testkit.Eventually(r.t, "all slots are released", func() bool {
		conns, idle, networks := r.counter.Tracked()
		return conns+idle+networks+r.counter.Usage().Used+r.addresses.Len() == 0
	})
}

func (r *fixture) limitHits() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var names []string
	for _, v := range r.hits {
		names = append(names, fmt.Sprintf("%s %d/%d dry=%v", v.Name, v.Used, v.Limit, v.Dry))
	}
	return strings.Join(names, "; ")
}

func TestIdleConnectionsAreEvictedAtAddressLimit(t *testing.T) {
	r := newFixture(t, options{perAddress: 20})
	var all []*client
	for i := range 300 {
		c := r.dial()
		c.mustGet("/ok", "ok")
		r.waitIdle(min(i+1, 20))
		all = append(all, c)
	}
	for i, c := range all { // only the newest remain
		if closed := i < 280; closed && !c.isClosed(testkit.WaitLimit) {
			t.Fatalf("connection %d of 300 is open", i)
		}
		if i >= 280 {
			c.mustGet("/ok", "ok")
		}
	}
	if got := r.limitHits(); got != "" {
		t.Errorf("eviction was reported as a limit hit: %s", got)
	}
	for _, c := range all {
		_ = c.conn.Close()
	}
	r.waitAllReleased()
}

func TestAddressLimitCapsActiveConnections(t *testing.T) {
	r := newFixture(t, options{perAddress: 2})
	var all []*client
	for i := range 2 + httpconn.SparePerAddress {
		c := r.dial()
		c.send("/wait")
		all = append(all, c)
		testkit.Eventually(r.t, "the connection is counted", func() bool { return r.counter.Usage().Used == i+1 })
	}
	if got, _ := r.dial().get("/ok"); got != "closed" {
		t.Errorf("one more: %q", got)
	}
	if got := r.limitHits(); got != "connections_per_address 2/2 dry=false" {
		t.Errorf("got %q", got)
	}
	close(r.release)
	for i, c := range all { // spare connections are answered and closed
		if body, last := c.readResponse(); body != "waited" || last != (i >= 2) {
			t.Errorf("connection %d: %q, closing: %v", i, body, last)
		}
	}
	r.waitIdle(2)
}

func TestSpareConnectionIsCountedOnceSlotIsFree(t *testing.T) {
	r := newFixture(t, options{perAddress: 1})
	first := r.dial()
	first.send("/wait")
	testkit.Eventually(r.t, "the connection is counted", func() bool { return r.counter.Usage().Used == 1 })
	second := r.dial()
	testkit.Eventually(r.t, "the second connection is spare", func() bool { _, _, networks := r.counter.Tracked(); return networks == 1 })
	if got, last := r.dial().get("/counts"); got != "false" || !last {
		t.Errorf("third connection while the first is busy: counted: %s, closing: %v", got, last)
	}
	close(r.release)
	first.expectResponse("waited")
	r.waitIdle(1)
	if got, _ := second.get("/counts"); got != "true" {
		t.Errorf("second connection counted: %s", got)
	}
	if !first.isClosed(testkit.WaitLimit) {
		t.Error("the idle connection was not evicted")
	}
}

func TestSilentConnectionsCountFromAccept(t *testing.T) {
	r := newFixture(t, options{perAddress: 3})
	for range 3 + httpconn.SparePerAddress {
		r.dial()
	}
	if !r.dial().isClosed(testkit.WaitLimit) {
		t.Error("a connection over the limit is open")
	}
}

func TestHijackedConnectionCountsUntilReleased(t *testing.T) {
	r := newFixture(t, options{perAddress: 2, total: 2, spare: 2})
	var ends []func()
	for range 2 {
		r.dial().mustGet("/take", "101")
		ends = append(ends, <-r.hijacked)
	}
	c := r.dial()
	if got, last := c.get("/room"); got != "connections" || !last {
		t.Errorf("third connection: limit %q, closed: %v", got, last)
	}
	testkit.Eventually(r.t, "the third connection is released", func() bool { return r.counter.Usage().Used == 2 })
	ends[0]()
	c = r.dial()
	if got, last := c.get("/room"); got != "" || last {
		t.Errorf("after one was released: limit %q, closed: %v", got, last)
	}
	_ = c.conn.Close()
	ends[1]()
	r.waitAllReleased()
}

func TestTotalConnectionLimit(t *testing.T) {
	r := newFixture(t, options{total: 3, spare: 2})
	idle := r.dial()
	idle.mustGet("/ok", "ok")
	r.waitIdle(1)
	for range 3 {
		r.dial().send("/wait")
	}
	if !idle.isClosed(testkit.WaitLimit) {
		t.Fatal("the idle connection was not evicted")
	}
	testkit.Eventually(r.t, "three connections are active", func() bool { return r.counter.Usage().Used == 3 })
	for range 2 { // spare connections are answered and closed
		if got, last := r.dial().get("/room"); got != "connections" || !last {
			t.Errorf("limit %q, closed: %v", got, last)
		}
	}
	testkit.Eventually(r.t, "the spare connections are released", func() bool { return r.counter.Usage().Used == 3 })
	for range 2 {
		r.dial()
	}
	testkit.Eventually(r.t, "five connections are counted", func() bool { return r.counter.Usage().Used == 5 })
	if !r.dial().isClosed(testkit.WaitLimit) {
		t.Error("a sixth is open")
	}
	if got := r.limitHits(); got != "connections 5/3 dry=false" {
		t.Errorf("got %q", got)
	}
	close(r.release)
}

func TestDryRunClosesNoConnections(t *testing.T) {
	r := newFixture(t, options{perAddress: 1, total: 1, spare: 1, dry: true})
	for range 10 {
		c := r.dial()
		c.send("/wait")
		defer func() {
			if body, last := c.readResponse(); body != "waited" || last {
				t.Errorf("%q, closing: %v", body, last)
			}
		}()
	}
	testkit.Eventually(r.t, "all are counted", func() bool { return r.counter.Usage().Used == 10 })
	if got := r.limitHits(); !strings.Contains(got, "connections 1/1 dry=true") || !strings.Contains(got, "connections_per_address 1/1 dry=true") {
		t.Errorf("got %q", got)
	}
	close(r.release)
}

func TestProxyCountsOnlyTowardTotal(t *testing.T) {
	r := newFixture(t, options{perAddress: 1, total: 50, exempt: netip.Addr.IsLoopback})
	for range 20 {
		r.dial().mustGet("/ok", "ok")
	}
	r.waitIdle(20)
	if r.addresses.Len() != 0 {
		t.Error("the proxy is counted as an address")
	}
}

// headerConn simulates a PROXY header: the connection's first line is its address, and
// RemoteAddr blocks until that is read.
type headerConn struct {
	net.Conn
	once sync.Once
	from net.Addr
}

func (h *headerConn) readHeader() {
	h.once.Do(func() {
		b := make([]byte, len("192.0.2.1\n"))
		_, _ = io.ReadFull(h.Conn, b)
		h.from = &net.TCPAddr{IP: net.ParseIP(strings.TrimSpace(string(b))), Port: 1}
	})
}
func (h *headerConn) RemoteAddr() net.Addr       { h.readHeader(); return h.from }
func (h *headerConn) Read(b []byte) (int, error) { h.readHeader(); return h.Conn.Read(b) }

type headerListener struct {
	net.Listener
	counter *httpconn.Counter
}

func (l headerListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.counter.Late(&headerConn{Conn: conn}, nil), nil
}

func TestDeferredAddressIsCountedBeforeFirstRequest(t *testing.T) {
	r := newFixture(t, options{perAddress: 2, wrap: func(l net.Listener, c *httpconn.Counter) net.Listener { return headerListener{l, c} }})
	r.dial() // a silent connection must not block the others
	dialFrom := func(from string) *client {
		c := r.dial()
		_, _ = io.WriteString(c.conn, from+"\n")
		return c
	}
	for range 2 + httpconn.SparePerAddress {
		dialFrom("192.0.2.1")
	}
	testkit.Eventually(r.t, "the address is counted", func() bool {
		return r.addresses.Usage(limit.Network(netip.MustParseAddr("192.0.2.1"))).Used == 2
	})
	dialFrom("192.0.2.2").mustGet("/ok", "ok")
	// The server may read the silent connections in any order.
	testkit.Eventually(r.t, "one more is closed", func() bool { return dialFrom("192.0.2.1").isClosed(50 * time.Millisecond) })
}

// A request buffered along with the PROXY header must not be handled once its connection is
// rejected, which would also bypass throttling.
func TestRejectedConnectionRequestIsNotHandled(t *testing.T) {
	const accepted, closed = 1 + httpconn.SparePerAddress, 3
	r := newFixture(t, options{perAddress: 1, wrap: func(l net.Listener, c *httpconn.Counter) net.Listener {
		return c.Listener(httpconn.BehindProxy(l, testkit.WaitLimit, netip.Addr.IsLoopback), nil)
	}})
	var all []*client
	for range accepted + closed {
		c := r.dial()
		_, _ = io.WriteString(c.conn, "PROXY TCP4 192.0.2.1 192.0.2.2 1 80\r\nGET /wait HTTP/1.1\r\nHost: h\r\n\r\n")
		all = append(all, c)
	}
	testkit.Eventually(r.t, "those above the limit are closed", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.hits) == closed
	})
	close(r.release)
	for _, c := range all {
		_ = c.conn.Close()
	}
	r.waitAllReleased()
	if n := r.waited.Load(); n != accepted {
		t.Errorf("%d requests were handled, want %d", n, accepted)
	}
}

func TestAllSlotsAreReleasedAfterChurn(t *testing.T) {
	r := newFixture(t, options{perAddress: 5, total: 8, spare: 2})
	close(r.release)
	var all sync.WaitGroup
	for i := range 12 {
		all.Go(func() {
			for j := range 30 {
				conn, err := net.Dial("tcp", r.addr)
				if err != nil {
					continue
				}
				c := &client{t, conn, bufio.NewReader(conn)}
				switch (i + j) % 4 {
				case 0:
					c.send("/take")
					select {
					case end := <-r.hijacked:
						end()
					case <-time.After(20 * time.Millisecond):
					}
				case 1:
					c.send("/ok")
					c.isClosed(5 * time.Millisecond)
				case 2:
					_, _ = io.WriteString(conn, "GET /o")
				}
				_ = conn.Close()
			}
		})
	}
	all.Wait()
	go func() { // the server may handle a request after its client has gone
		for {
			select {
			case end := <-r.hijacked:
				end()
			case <-t.Context().Done():
				return
			}
		}
	}()
	testkit.Eventually(r.t, "a later connection is served, so all were accepted", func() bool {
		resp, err := http.Get("http://" + r.addr + "/ok")
		return err == nil && resp.Body.Close() == nil
	})
	http.DefaultClient.CloseIdleConnections()
	r.waitAllReleased()
}
