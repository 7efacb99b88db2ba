//go:build e2e

package e2e

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// startWithTLS starts a server with a certificate, whose files are in dir.
func startWithTLS(t *testing.T, ca *certificatetest.Authority, dir string) *statuswire {
	t.Helper()
	ca.Write(t, dir, "127.0.0.1", "localhost")
	config := filepath.Join(dir, "statuswire.conf")
	// The clients in this file all share one address and one user.
	if err := os.WriteFile(config, []byte(`tls { cert_file: "cert.pem", key_file: "key.pem", hsts: "1h" }
limits { connections_per_user: 1000, connections_per_address: 1000, upgrades_per_address: 1000, grant_changes: 1000, subscription_changes: 1000 }
`), 0o600); err != nil {
		t.Fatal(err)
	}
	s := launch(t, t.TempDir(), "--config", config)
	s.CA = ca.File
	return s.mustBeReady(t)
}

// TestUnmodifiedBrowserClientsOverTLS runs node/ over wss. Only the clients' URL changes.
func TestUnmodifiedBrowserClientsOverTLS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca := certificatetest.New(t, dir)
	s := startWithTLS(t, ca, dir)
	if !strings.HasPrefix(s.WS, "wss://") {
		t.Fatalf("endpoints.json names %s", s.WS)
	}
	env := append(nodeEnv(t, s), "NODE_EXTRA_CA_CERTS="+ca.File)
	runNodeTests(t, "node", env, "login.test.mjs", "subscribe.test.mjs", "access.test.mjs", "request.test.mjs", "history.test.mjs", "queue.test.mjs")
}

// connectOverTLS connects a WebSocket client that trusts only the server's CA.
func connectOverTLS(s *statuswire, token string) (*nats.Conn, error) {
	return nats.Connect(s.WS, nats.Token(token), nats.RootCAs(s.CA), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
}

// certificateSerial returns the serial number of the certificate that the server presents.
func certificateSerial(t *testing.T, s *statuswire) string {
	t.Helper()
	conn, err := tls.Dial("tcp", strings.TrimPrefix(s.HTTP, "https://"), &tls.Config{RootCAs: s.roots()})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
}

// TestCertificateRotationUnderLoad repeatedly replaces the certificate and key, one file at a
// time, while 200 clients stay connected and others keep connecting.
func TestCertificateRotationUnderLoad(t *testing.T) {
	t.Parallel()
	const persistent = 200
	dir := t.TempDir()
	ca := certificatetest.New(t, dir)
	s := startWithTLS(t, ca, dir)
	s.run(t, "conversation", "create", "tls", "--owner", "alice")
	token := s.run(t, "token", "--user", "alice")

	var got atomic.Int64
	var browsers []*nats.Conn
	for range persistent {
		nc, err := connectOverTLS(s, token)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if _, err := nc.Subscribe("status.tls.engine", func(*nats.Msg) { got.Add(1) }); err != nil {
			t.Fatal(err)
		}
		if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
			t.Fatal(err)
		}
		browsers = append(browsers, nc)
	}

	stop, connects := make(chan struct{}), atomic.Int64{}
	var connecting sync.WaitGroup
	for range 4 {
		connecting.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(100 * time.Millisecond): // about 40 connections per second in total
				}
				nc, err := connectOverTLS(s, token)
				if err != nil {
					t.Errorf("refused after %d: %v", connects.Load(), err)
					return
				}
				nc.Close()
				connects.Add(1)
			}
		})
	}
	service := connectAs(t, s, "service")
	for round := range 3 {
		before, connectsBefore := certificateSerial(t, s), connects.Load()
		ca.Write(t, dir, "127.0.0.1", "localhost")
		testkit.Eventually(t, "the new certificate is served and more clients have connected", func() bool {
			return certificateSerial(t, s) != before && connects.Load() > connectsBefore
		})
		if err := service.Publish("status.tls.engine", fmt.Appendf(nil, `{"text":"round %d"}`, round)); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "all persistent clients have the status", func() bool { return got.Load() == int64(persistent*(round+1)) })
	}
	close(stop)
	connecting.Wait()
	for i, nc := range browsers {
		if !nc.IsConnected() {
			t.Errorf("client %d was disconnected: %v", i, nc.LastError())
		}
	}
	t.Logf("%d clients connected during the rotations", connects.Load())
}

// Slow clients are handled the same way with TLS as without.
func TestSlowTLSClientIsClosedWithoutAffectingOthers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca := certificatetest.New(t, dir)
	s := startWithTLS(t, ca, dir)
	s.run(t, "conversation", "create", "tls", "--owner", "alice")
	token := s.run(t, "token", "--user", "alice")
	good, err := connectOverTLS(s, token)
	if err != nil {
		t.Fatal(err)
	}
	defer good.Close()
	var got atomic.Int64
	if _, err := good.Subscribe("status.tls.*", func(*nats.Msg) { got.Add(1) }); err != nil {
		t.Fatal(err)
	}
	frozen := &pausingDialer{}
	slow, err := nats.Connect(s.WS, nats.Token(token), nats.RootCAs(s.CA), nats.NoReconnect(), nats.SetCustomDialer(frozen), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Close()
	if _, err := slow.SubscribeSync("status.tls.*"); err != nil {
		t.Fatal(err)
	}
	for _, nc := range []*nats.Conn{good, slow} {
		if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
			t.Fatal(err)
		}
	}
	frozen.stop.Store(true)
	js, err := connectAs(t, s, "service").JetStream(nats.MaxWait(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Repeat("x", 60_000)
	sent := int64(0)
	for ; !strings.Contains(s.Log(), "closed slow client") && sent < 2000; sent++ {
		if _, err := js.Publish("status.tls.engine", []byte(`{"text":"`+text+`"}`)); err != nil {
			t.Fatal(err)
		}
		// Stay in step with the good client, or it would become slow too.
		testkit.Eventually(t, "the good client has all statuses", func() bool { return got.Load() == sent+1 })
	}
	if sent == 2000 {
		t.Error("the slow client was never closed")
	}
}

// pausingDialer dials connections that stop reading while stop is set.
type pausingDialer struct{ stop atomic.Bool }

func (d *pausingDialer) Dial(network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	return &pausingConn{conn, d}, err
}

type pausingConn struct {
	net.Conn
	dialer *pausingDialer
}

func (c *pausingConn) Read(b []byte) (int, error) {
	for c.dialer.stop.Load() {
		time.Sleep(10 * time.Millisecond)
	}
	return c.Conn.Read(b)
}
