package app_test

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// startTLSApp starts an app with a certificate that is issued by ca and stored in dir.
func startTLSApp(t *testing.T, opts app.Options) (a *app.App, ca *certificatetest.Authority, dir string) {
	t.Helper()
	dir = t.TempDir()
	ca = certificatetest.New(t, dir)
	opts.TLS.Files = writeKeyPair(t, ca, dir)
	a = newApp(t, opts)
	start(t, a)
	return a, ca, dir
}

func writeKeyPair(t *testing.T, ca *certificatetest.Authority, dir string) certificate.Files {
	t.Helper()
	cert, key := ca.Write(t, dir, "127.0.0.1")
	return certificate.Files{Cert: cert, Key: key}
}

func hostOf(a *app.App) string { return strings.TrimPrefix(a.Endpoints().HTTP, "https://") }

// sendPlaintext connects to a TLS server and sends text without a handshake.
func sendPlaintext(t *testing.T, a *app.App, text string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", hostOf(a))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	_ = conn.SetReadDeadline(time.Now().Add(10 * time.Second))
	return conn
}

// sendTLS sends prefix unencrypted, performs the TLS handshake and sends text.
func sendTLS(t *testing.T, a *app.App, config *tls.Config, prefix, text string) *tls.Conn {
	t.Helper()
	conn := tls.Client(sendPlaintext(t, a, prefix), config)
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestTLSListenerServesOnlyHTTPS(t *testing.T) {
	t.Parallel()
	a, ca, _ := startTLSApp(t, app.Options{TLS: app.TLS{HSTS: time.Hour}})
	e := a.Endpoints()
	if !strings.HasPrefix(e.HTTP, "https://") || !strings.HasPrefix(e.WS, "wss://") {
		t.Errorf("%+v", e)
	}
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		config := ca.Client()
		config.MaxVersion, config.NextProtos = version, []string{"h2", "http/1.1"}
		conn := sendTLS(t, a, config, "", healthRequest)
		if got := readResponse(t, conn); got != "200 ok" || conn.ConnectionState().NegotiatedProtocol != "http/1.1" {
			t.Errorf("%x: %q by %q", version, got, conn.ConnectionState().NegotiatedProtocol)
		}
		if got := readResponse(t, sendTLS(t, a, config, "", upgrade)); got != "101" {
			t.Errorf("%x: a socket: %q", version, got)
		}
	}
	text := make([]byte, 4096)
	n, _ := sendTLS(t, a, ca.Client(), "", healthRequest).Read(text)
	if !strings.Contains(string(text[:n]), "Strict-Transport-Security: max-age=3600\r\n") {
		t.Errorf("no HSTS: %s", text[:n])
	}
	old := ca.Client()
	old.MinVersion, old.MaxVersion = tls.VersionTLS10, tls.VersionTLS11
	for name, config := range map[string]*tls.Config{"TLS 1.1": old, "HTTP/2 alone": {RootCAs: ca.Client().RootCAs, ServerName: "127.0.0.1", NextProtos: []string{"h2"}}} {
		if err := tls.Client(sendPlaintext(t, a, ""), config).Handshake(); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
	if got := readResponse(t, sendPlaintext(t, a, healthRequest)); got != "400 Client sent an HTTP request to an HTTPS server." {
		t.Errorf("plain HTTP: %q", got)
	}
	resp, metrics := get(t, e.Metrics)
	if resp.StatusCode != 200 || !strings.Contains(metrics, "\nstatuswire_certificate_end_timestamp_seconds 1") {
		t.Error("the metrics lack the certificate expiry")
	}
}

func TestIncompleteTLSHandshakesAreLimited(t *testing.T) {
	t.Parallel()
	a, ca, _ := startTLSApp(t, app.Options{Gateway: gateway.Options{
		ConnectTimeout: time.Minute, Limits: limit.Options{ConnectionsPerAddress: limit.Rule{Value: 3}},
	}})
	const hello = "\x16\x03\x01\x02\x00\x01" // the start of a 512-byte record
	var open []net.Conn
	for range 20 {
		open = append(open, sendPlaintext(t, a, hello))
	}
	testkit.Eventually(t, "the metrics count the address's limit plus the spare connections", func() bool {
		_, metrics := get(t, a.Endpoints().Metrics)
		return strings.Contains(metrics, "\nstatuswire_http_connections 7\n")
	})
	closed := 0
	for _, conn := range open {
		_ = conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		if _, err := conn.Read(make([]byte, 1)); err != nil && !os.IsTimeout(err) {
			closed++
		}
	}
	if closed < 13 {
		t.Errorf("%d of 20 are closed", closed)
	}
	for _, conn := range open {
		_ = conn.Close()
	}
	testkit.Eventually(t, "all connections are closed", func() bool {
		_, metrics := get(t, a.Endpoints().Metrics)
		return strings.Contains(metrics, "\nstatuswire_http_connections 0\n")
	})
	if got := readResponse(t, sendTLS(t, a, ca.Client(), "", healthRequest)); got != "200 ok" {
		t.Errorf("slots were not released: %q", got)
	}

	shortTimeout, _, _ := startTLSApp(t, app.Options{Gateway: gateway.Options{ConnectTimeout: 100 * time.Millisecond}})
	conn := sendPlaintext(t, shortTimeout, hello)
	if _, err := io.ReadAll(conn); os.IsTimeout(err) {
		t.Error("an incomplete handshake did not time out")
	}
}

func TestProxyHeaderPrecedesTLSHandshake(t *testing.T) {
	t.Parallel()
	a, ca, _ := startTLSApp(t, app.Options{ProxyProtocol: true, Gateway: gateway.Options{
		TrustedProxies: loopback, Limits: limit.Options{ConnectionsPerAddress: limit.Rule{Value: 1}},
	}})
	for _, tt := range []struct {
		from [4]byte
		want string
	}{
		{[4]byte{192, 0, 2, 7}, "101"},
		{[4]byte{192, 0, 2, 7}, "429 this address has 1 connections, which is its limit: close one first [too_many_connections_per_address]"},
		{[4]byte{192, 0, 2, 8}, "101"},
	} {
		if got := readResponse(t, sendTLS(t, a, ca.Client(), headerV2(tt.from), upgrade)); got != tt.want {
			t.Errorf("%v: got %q, want %q", tt.from, got, tt.want)
		}
	}
}

func TestStartReportsMissingCertificate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := newApp(t, app.Options{TLS: app.TLS{Files: certificate.Files{Cert: filepath.Join(dir, "none.pem"), Key: filepath.Join(dir, "none.key")}}})
	if err := a.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "none.pem") {
		t.Errorf("%v", err)
	}
}

func TestPublicAddressWithTLSDoesNotWarn(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, files := range []certificate.Files{{}, writeKeyPair(t, certificatetest.New(t, dir), dir)} {
		log := &logtest.Log{}
		app.Options{HTTP: "0.0.0.0:0", TLS: app.TLS{Files: files}}.Report(slog.New(slog.NewTextHandler(log, nil)))
		if warned := strings.Contains(log.String(), "sent unencrypted"); warned == (files.Cert != "") {
			t.Errorf("%q: %s", files.Cert, log)
		}
		if expiresSoon := strings.Contains(log.String(), "it expires soon"); expiresSoon != (files.Cert != "") {
			t.Errorf("%q: %s", files.Cert, log)
		}
	}
}
