package gateway_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// forwardedDialer returns a dialer that acts as a local proxy for the given client address.
func forwardedDialer(address string) ws.Dialer {
	return ws.Dialer{Header: ws.HandshakeHeaderHTTP{"X-Forwarded-For": {address}}}
}

var loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}

// open upgrades a connection and returns the client, or the rejection response.
func (r *fixture) open(address string) (*testClient, *http.Response) {
	r.t.Helper()
	d := forwardedDialer(address)
	var refused *http.Response
	d.OnStatusError = func(_ int, _ []byte, resp io.Reader) {
		refused, _ = http.ReadResponse(bufio.NewReader(resp), nil)
		if refused != nil {
			body, _ := io.ReadAll(refused.Body)
			refused.Body = io.NopCloser(strings.NewReader(string(body)))
		}
	}
	ctx, cancel := context.WithTimeout(r.t.Context(), testkit.WaitLimit)
	defer cancel()
	conn, br, _, err := d.Dial(ctx, r.url)
	if refused != nil {
		return nil, refused
	}
	testkit.Must(r.t, err)
	if br == nil {
		br = bufio.NewReader(conn)
	}
	b := &testClient{t: r.t, conn: conn, in: br, autoPong: true}
	r.t.Cleanup(func() { _ = conn.Close() })
	b.expect("INFO {")
	return b, nil
}

func (r *fixture) mustOpen(address string) *testClient {
	r.t.Helper()
	b, refused := r.open(address)
	if refused != nil {
		r.t.Fatalf("%s was refused: %s", address, refused.Status)
	}
	return b
}

// mustRefuse checks that an upgrade is rejected with code and text, and returns Retry-After.
func (r *fixture) mustRefuse(address string, code int, text string) int {
	r.t.Helper()
	_, refused := r.open(address)
	if refused == nil {
		r.t.Fatalf("%s was accepted, want %d", address, code)
	}
	body, _ := io.ReadAll(refused.Body)
	if refused.StatusCode != code || !strings.Contains(string(body), text) {
		r.t.Fatalf("%s %q, want %d %q", refused.Status, body, code, text)
	}
	seconds, err := strconv.Atoi(refused.Header.Get("Retry-After"))
	if err != nil || seconds < 1 {
		r.t.Fatalf("Retry-After is %q", refused.Header.Get("Retry-After"))
	}
	return seconds
}

// limitHits collects the limit hits that admission reports.
type limitHits struct {
	mu  sync.Mutex
	all []string
}

func recordLimitHits(g *gateway.Gateway) *limitHits {
	h := &limitHits{}
	g.OnHit(func(v limit.Result, from netip.AddrPort, u status.UserID) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.all = append(h.all, fmt.Sprintf("%s %v %s dry=%v", v.Name, from.Addr(), u, v.Dry))
	})
	return h
}

func (h *limitHits) String() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return strings.Join(h.all, "; ")
}

func (r *fixture) waitLimitsReleased() {
	r.t.Helper()
	testkit.Eventually(r.t, "all limits are released", func() bool {
		return r.gateway.Stats().Sockets == 0 && r.gateway.Held() == gateway.Held{}
	})
}

func TestConnectionsPerAddressAreCountedAndReleased(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{TrustedProxies: loopback, Limits: limit.Options{ConnectionsPerAddress: limit.Rule{Value: 2}}})
	received := recordLimitHits(r.gateway)
	a, b := r.mustOpen("192.0.2.1"), r.mustOpen("192.0.2.1")
	r.mustRefuse("192.0.2.1", 429, "this address has 2 connections, which is its limit: close one first")
	c := r.mustOpen("192.0.2.2")
	// IPv6 addresses are counted per /64.
	d, e := r.mustOpen("2001:db8:0:1::1"), r.mustOpen("2001:db8:0:1::2")
	r.mustRefuse("2001:db8:0:1:ffff::3", 429, "this address has 2 connections")
	f := r.mustOpen("2001:db8:0:2::1")
	if got := received.String(); got != "connections_per_address 192.0.2.1  dry=false; connections_per_address 2001:db8:0:1:ffff::3  dry=false" {
		t.Errorf("got %s", got)
	}
	_ = a.conn.Close()
	var g *testClient
	testkit.Eventually(t, "the slot is released", func() bool {
		var refused *http.Response
		g, refused = r.open("192.0.2.1")
		return refused == nil
	})
	for _, x := range []*testClient{b, c, d, e, f, g} {
		_ = x.conn.Close()
	}
	r.waitLimitsReleased()
}

// Without token pre-validation, every login from the address is throttled.
func TestFailedLoginsThrottleAddress(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{TrustedProxies: loopback, Limits: limit.Options{FailedLogins: limit.Rule{Value: 3}}})
	received := recordLimitHits(r.gateway)
	r.callout.set(func(c *fakeCallout) {
		c.deny = func(user string) *session.Denial {
			switch user {
			case "mallory":
				return &session.Denial{Reason: "token malformed: it is not a signed JWT", Final: true, BadToken: true}
			case "later":
				return &session.Denial{Reason: "directory down"}
			}
			return nil
		}
	})
	for range 5 {
		b := r.mustOpen("192.0.2.1")
		b.send(`CONNECT {"auth_token":"later"}`)
		b.expectClosed(1013) // does not count as a failed login
	}
	for range 3 {
		b := r.mustOpen("192.0.2.1")
		b.send(`CONNECT {"auth_token":"mallory"}`)
		b.expectClosed(1008)
	}
	const text = "3 failed logins from this address within a minute: try again in "
	late := r.mustOpen("192.0.2.1")
	late.send(`CONNECT {"auth_token":"alice"}`)
	if errs := late.expectClosed(1013); len(errs) > 0 || !strings.HasPrefix(late.closeReason, text) {
		t.Fatalf("%q, %q", errs, late.closeReason)
	}
	good := r.mustOpen("192.0.2.2")
	good.connect(map[string]any{"auth_token": "alice"})
	if got := received.String(); got != "failed_logins 192.0.2.1  dry=false" {
		t.Errorf("got %s", got)
	}
}

func TestUpgradeRateIsLimitedPerNode(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{Limits: limit.Options{Upgrades: limit.Rule{Value: 1}}})
	r.mustOpen("")
	refused := 0
	for range 3 { // at most one of three in a second is accepted
		if _, resp := r.open(""); resp != nil {
			refused++
			body, _ := io.ReadAll(resp.Body)
			if resp.StatusCode != 503 || resp.Header.Get("Retry-After") != "1" || string(body) != "too many connections are being opened: try again [overloaded]\n" {
				t.Errorf("%s %v %q", resp.Status, resp.Header, body)
			}
		}
	}
	if refused < 2 {
		t.Errorf("%d of 3 refused", refused)
	}
}

// One address must not be able to exhaust the node's upgrade limit for the others.
func TestUpgradeRateIsLimitedPerAddress(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{TrustedProxies: loopback, Limits: limit.Options{
		UpgradesPerAddress: limit.Rule{Value: 1}, Upgrades: limit.Rule{Value: 20},
	}})
	received := recordLimitHits(r.gateway)
	refused := 0
	for i := range 40 { // all from one /64, and more than the node's limit
		_, resp := r.open(fmt.Sprintf("2001:db8::%x", i+1))
		if resp == nil {
			continue
		}
		refused++
		body, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != 429 || resp.Header.Get("Retry-After") != "1" || string(body) != "this address opens more than 1 connections a second, which is its limit: try again [too_many_upgrades_per_address]\n" {
			t.Fatalf("%s %v %q", resp.Status, resp.Header, body)
		}
	}
	if refused < 20 {
		t.Errorf("only %d were refused", refused)
	}
	for i := range 10 {
		r.mustOpen(fmt.Sprintf("2001:db8:0:%x::1", i+1))
	}
	if got := received.String(); strings.Contains(got, "upgrades 2001") || !strings.Contains(got, "upgrades_per_address 2001:db8::") {
		t.Errorf("got %s", got)
	}
}

func TestCalloutReceivesForwardedAddress(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{TrustedProxies: loopback, KeepLinks: true})
	r.mustOpen("192.0.2.1").connect(map[string]any{"auth_token": "alice"})
	r.callout.set(func(c *fakeCallout) {
		if len(c.hosts) != 1 || c.hosts[0] != "192.0.2.1" {
			t.Errorf("the callout sees %q", c.hosts)
		}
	})
}

func TestUntrustedProxyIsLoggedOnce(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	for range 3 {
		r.mustOpen("192.0.2.1")
	}
	if got := strings.Count(r.log.String(), "trusted_proxies"); got != 1 {
		t.Errorf("reported %d times:\n%s", got, r.log)
	}
}

// Sockets that connect, log in and disconnect concurrently must release all their slots.
func TestLimitsAreReleasedAfterConnectionChurn(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{TrustedProxies: loopback, Limits: limit.Options{
		ConnectionsPerUser: limit.Rule{Value: 3}, ConnectionsPerAddress: limit.Rule{Value: 5},
		FailedLogins: limit.Rule{Value: 1000}, Handshakes: limit.Rule{Value: 10},
	}})
	r.callout.set(func(c *fakeCallout) {
		c.grant = func(string, *jwt.UserClaims) {}
		c.deny = func(user string) *session.Denial {
			if user == "mallory" {
				return &session.Denial{Reason: "no", Final: true, BadToken: true}
			}
			return nil
		}
	})
	var all sync.WaitGroup
	for i := range 12 {
		all.Go(func() {
			for j := range 20 {
				conn, _, _, err := forwardedDialer(fmt.Sprintf("192.0.2.%d", i%4)).Dial(t.Context(), r.url)
				if err != nil {
					continue
				}
				send(conn, []string{`CONNECT {"auth_token":"alice"}`, `CONNECT {"auth_token":"mallory"}`, "garbage", "CONN"}[(i+j)%4])
				if j%3 > 0 {
					_ = conn.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
					_, _ = io.Copy(io.Discard, conn)
				}
				_ = conn.Close()
			}
		})
	}
	all.Wait()
	r.waitLimitsReleased()
}

func send(conn net.Conn, line string) {
	_ = ws.WriteFrame(conn, ws.MaskFrame(ws.NewBinaryFrame([]byte(line+"\r\n"))))
}
