package app_test

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func engineOnFreePort() engine.Options { return engine.Options{Listen: "127.0.0.1:0"} }

var loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}

// sendRaw opens a connection, writes text and returns the connection.
func sendRaw(t *testing.T, a *app.App, text string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(a.Endpoints().HTTP, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	if err := conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	return conn
}

// readResponse returns the status code and body of the response, or "closed" if there is none.
func readResponse(t *testing.T, conn net.Conn) string {
	t.Helper()
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return "closed"
	}
	if resp.StatusCode == http.StatusSwitchingProtocols {
		return "101"
	}
	body, _ := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s", resp.StatusCode, strings.TrimSpace(string(body)))
}

const healthRequest = "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n"

// headerV2 is a PROXY header, version 2, of a TCP connection over IPv4.
func headerV2(from [4]byte) string {
	return "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c" + string(from[:]) + "\x7f\x00\x00\x01\x10\x00\x20\x00"
}

const localV2 = "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00"

func TestProxyHeadersFromTrustedProxies(t *testing.T) {
	t.Parallel()
	startWithTimeout := func(d time.Duration) *app.App {
		a := newApp(t, app.Options{ProxyProtocol: true, Gateway: gateway.Options{
			TrustedProxies: loopback, ConnectTimeout: d,
			Limits: limit.Options{ConnectionsPerAddress: limit.Rule{Value: 1}},
		}})
		start(t, a)
		return a
	}
	// Cases that expect a response need a long timeout on a busy machine.
	a, shortTimeout := startWithTimeout(time.Minute), startWithTimeout(100*time.Millisecond)
	tests := []struct {
		name, text, want string
		to               *app.App
	}{
		{"version 1", "PROXY TCP4 192.0.2.1 127.0.0.1 5 6\r\n" + healthRequest, "200 ok", a},
		{"version 1, IPv6", "PROXY TCP6 2001:db8::1 ::1 5 6\r\n" + healthRequest, "200 ok", a},
		{"version 2", headerV2([4]byte{192, 0, 2, 2}) + healthRequest, "200 ok", a}, // a new address: the first may still be counted
		{"version 2, the proxy's own connection", localV2 + healthRequest, "200 ok", a},
		{"no header", healthRequest, "closed", a},
		{"half a header", "PROXY TCP4 192.0.2.1", "closed", shortTimeout},
		{"malformed header", "PROXY TCP4 nobody nowhere 5 6\r\n" + healthRequest, "closed", a},
		{"nothing", "", "closed", shortTimeout},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			a := tt.to
			if got := readResponse(t, sendRaw(t, a, tt.text)); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
	t.Run("limits use the address in the header", func(t *testing.T) {
		for _, tt := range []struct {
			from [4]byte
			want string
		}{
			{[4]byte{192, 0, 2, 7}, "101"},
			{[4]byte{192, 0, 2, 7}, "429 this address has 1 connections, which is its limit: close one first [too_many_connections_per_address]"},
			{[4]byte{192, 0, 2, 8}, "101"},
		} {
			if got := readResponse(t, sendRaw(t, a, headerV2(tt.from)+upgrade)); got != tt.want {
				t.Errorf("%v: got %q, want %q", tt.from, got, tt.want)
			}
		}
	})
}

// The test cannot wait for the default, so it shows that the setting applies by shortening it.
func TestProxyIdleTimeoutAppliesOnlyToTrustedProxies(t *testing.T) {
	t.Parallel()
	a := newApp(t, app.Options{
		ProxyProtocol: true, ProxyIdleTimeout: 50 * time.Millisecond,
		Gateway: gateway.Options{TrustedProxies: loopback},
	})
	start(t, a)
	client := sendRaw(t, a, headerV2([4]byte{192, 0, 2, 1})+healthRequest)
	readResponse(t, client)
	proxy := sendRaw(t, a, headerV2([4]byte{127, 0, 0, 2})+healthRequest)
	readResponse(t, proxy)

	if _, err := io.ReadAll(proxy); err != nil {
		t.Errorf("the proxy's connection was not closed: %v", err)
	}
	_, err := io.WriteString(client, healthRequest)
	testkit.Must(t, err)
	if got := readResponse(t, client); got != "200 ok" {
		t.Errorf("the client's second request got %q", got)
	}
}

func TestProxyHeaderFromUntrustedPeerIsRejected(t *testing.T) {
	t.Parallel()
	others := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	a := newApp(t, app.Options{ProxyProtocol: true, Gateway: gateway.Options{TrustedProxies: others}})
	start(t, a)
	for _, header := range []string{"PROXY TCP4 192.0.2.1 127.0.0.1 5 6\r\n", headerV2([4]byte{192, 0, 2, 1})} {
		if got := readResponse(t, sendRaw(t, a, header+healthRequest)); !strings.HasPrefix(got, "400") {
			t.Errorf("got %q", got)
		}
	}
	if got := readResponse(t, sendRaw(t, a, healthRequest)); got != "200 ok" {
		t.Errorf("without a header: %q", got)
	}
	if _, err := app.New(app.Options{DataDir: t.TempDir(), ProxyProtocol: true}); err == nil || !strings.Contains(err.Error(), "TrustedProxies") {
		t.Errorf("without trusted proxies: %v", err)
	}
}

func TestConnectionLimitAppearsInMetricsAndAudit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := newApp(t, app.Options{DataDir: dir, Gateway: gateway.Options{
		TrustedProxies: loopback, Limits: limit.Options{ConnectionsPerAddress: limit.Rule{Value: 1}},
	}})
	start(t, a)
	operator := connectOperator(t, a, dir)
	records, err := operator.SubscribeSync("audit.limited")
	if err != nil {
		t.Fatal(err)
	}
	if err := operator.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	from := strings.Replace(upgrade, "Host: x", "Host: x\r\nX-Forwarded-For: 192.0.2.9", 1)
	for _, want := range []string{"101", "429 this address has 1 connections, which is its limit: close one first [too_many_connections_per_address]"} {
		if got := readResponse(t, sendRaw(t, a, from)); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	_, metrics := get(t, a.Endpoints().Metrics)
	if !strings.Contains(metrics, `statuswire_refusals_total{dry_run="false",reason="connections_per_address"} 1`) {
		t.Error("not in the metrics")
	}
	record, err := records.NextMsg(10 * time.Second)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"limit":"connections_per_address"`, `"address":"192.0.2.9"`, `"code":429`, `"count":1`, "which is its limit"} {
		if !strings.Contains(string(record.Data), want) {
			t.Errorf("the record has no %s: %s", want, record.Data)
		}
	}
}

func TestPerAddressLimitCountsAllConnectionKinds(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := newApp(t, app.Options{DataDir: dir, Gateway: gateway.Options{
		ConnectTimeout: time.Minute, Limits: limit.Options{ConnectionsPerAddress: limit.Rule{Value: 3}},
	}})
	start(t, a)
	refused := "429 this address has 3 connections, which is its limit: close one first [too_many_connections_per_address]"
	sockets := []net.Conn{sendRaw(t, a, upgrade), sendRaw(t, a, upgrade)}
	for _, s := range sockets {
		if got := readResponse(t, s); got != "101" {
			t.Fatal(got)
		}
	}
	idle := sendRaw(t, a, healthRequest)
	if got := readResponse(t, idle); got != "200 ok" {
		t.Fatal(got)
	}
	var third net.Conn
	testkit.Eventually(t, "the idle connection is evicted for a third socket", func() bool { // the server must first notice that it is idle
		third = sendRaw(t, a, upgrade)
		return readResponse(t, third) == "101"
	})
	if _, err := idle.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the idle connection is not closed: %v", err)
	}
	if got := readResponse(t, sendRaw(t, a, upgrade)); got != refused {
		t.Errorf("a fourth socket: %q", got)
	}
	if got := readResponse(t, sendRaw(t, a, "GET /v1/conversations/c1/events HTTP/1.1\r\nHost: x\r\n\r\n")); !strings.HasPrefix(got, "429 ") {
		t.Errorf("a stream: %q", got)
	}
	if got := readResponse(t, sendRaw(t, a, healthRequest)); got != "200 ok" {
		t.Errorf("health check at the limit: %q", got)
	}
	_ = third.Close()
	testkit.Eventually(t, "a closed connection frees its slot", func() bool { return readResponse(t, sendRaw(t, a, upgrade)) == "101" })
	testkit.Eventually(t, "the metrics report three connections", func() bool { // rejected connections close slightly later
		_, metrics := get(t, a.Endpoints().Metrics)
		return strings.Contains(metrics, "\nstatuswire_http_connections 3\n")
	})
}

func TestDescriptorLimitCapsTotalConnections(t *testing.T) {
	t.Parallel()
	log := &logtest.Log{}
	// 110 descriptors leave 6 for clients.
	a := newApp(t, app.Options{Descriptors: 110, Logger: slog.New(slog.NewTextHandler(log, nil)), Gateway: gateway.Options{ConnectTimeout: time.Minute,
		Limits: limit.Options{Connections: limit.Rule{Value: 10}}}})
	start(t, a)
	for i := range 6 {
		if got := readResponse(t, sendRaw(t, a, upgrade)); got != "101" {
			t.Fatalf("socket %d: %q", i, got)
		}
	}
	const full = "503 this server has all its connection slots in use: try again [overloaded]"
	if got := readResponse(t, sendRaw(t, a, upgrade)); got != full {
		t.Errorf("one more: %q", got)
	}
	stream := sendRaw(t, a, "GET /v1/conversations/c1/events HTTP/1.1\r\nHost: x\r\n\r\n")
	resp, err := http.ReadResponse(bufio.NewReader(stream), nil)
	if err != nil || resp.StatusCode != 503 || resp.Header.Get("Retry-After") != "5" || !resp.Close {
		t.Errorf("a stream: %v, %v", resp, err)
	}
	if got := readResponse(t, sendRaw(t, a, "GET /readyz HTTP/1.1\r\nHost: x\r\n\r\n")); got != "200 ready" {
		t.Errorf("health check at the limit: %q", got)
	}
	for _, want := range []string{
		`msg="client connection limit" limit=6 descriptors=110 reserved=104`,
		"limits.connections is 10, but the open file limit of 110 allows only 6 client connections",
	} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log has no %q:\n%s", want, log)
		}
	}
	if _, err := app.New(app.Options{DataDir: t.TempDir(), Descriptors: 100}); err == nil || !strings.Contains(err.Error(), "ulimit -n") {
		t.Errorf("with 100 descriptors: %v", err)
	}
}
