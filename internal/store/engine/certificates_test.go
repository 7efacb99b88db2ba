package engine_test

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// watchingEngine returns an engine that reloads the certificates of conf, but runs no server.
func watchingEngine(t *testing.T, conf string) (*engine.Engine, *logtest.Log) {
	t.Helper()
	log := &logtest.Log{}
	opts := enginetest.Options(t)
	opts.Config = []byte(conf)
	opts.NativeWebSocket = true
	opts.Logger = slog.New(slog.NewTextHandler(log, nil))
	e, err := engine.New(opts)
	testkit.Must(t, err)
	e.WatchCertificates()
	t.Cleanup(func() { _ = e.Stop(t.Context()) })
	return e, log
}

func awaitExpiries(t *testing.T, e *engine.Engine, end time.Time) {
	t.Helper()
	testkit.Eventually(t, "every certificate to be reloaded", func() bool {
		return !slices.ContainsFunc(e.CertificateExpiries(), func(c certificate.Expiry) bool { return !c.End.Equal(end) })
	})
}

// presented returns the names in the certificates that config presents as a server and as a client.
func presented(t *testing.T, config *tls.Config, serverName string) (asServer, asClient string) {
	t.Helper()
	config = config.Clone()
	config.ServerName = serverName
	config.InsecureSkipVerify = true
	config.ClientAuth = tls.RequireAnyClientCert
	config.SessionTicketsDisabled = true
	near, far := net.Pipe()
	defer near.Close()
	defer far.Close()
	client := tls.Client(near, config)
	listener := tls.Server(far, config)
	accepted := make(chan error, 1)
	go func() { accepted <- listener.Handshake() }()
	testkit.Must(t, client.Handshake())
	testkit.Must(t, <-accepted)
	return client.ConnectionState().PeerCertificates[0].DNSNames[0], listener.ConnectionState().PeerCertificates[0].DNSNames[0]
}

func TestEveryTLSBlockPresentsItsRenewedCertificate(t *testing.T) {
	t.Parallel()
	ca := certificatetest.New(t, t.TempDir())
	blocks := map[string]func(*server.Options) *tls.Config{
		"nats":                           func(o *server.Options) *tls.Config { return o.TLSConfig },
		"nats.cluster":                   func(o *server.Options) *tls.Config { return o.Cluster.TLSConfig },
		"nats.gateway":                   func(o *server.Options) *tls.Config { return o.Gateway.TLSConfig },
		"nats.gateway.gateways.0":        func(o *server.Options) *tls.Config { return o.Gateway.Gateways[0].TLSConfig },
		"nats.leafnodes":                 func(o *server.Options) *tls.Config { return o.LeafNode.TLSConfig },
		"nats.leafnodes.remotes.1":       func(o *server.Options) *tls.Config { return o.LeafNode.Remotes[1].TLSConfig },
		"nats.leafnodes.remotes.1.proxy": func(o *server.Options) *tls.Config { return o.LeafNode.Remotes[1].Proxy.TLSConfig },
		"nats.mqtt":                      func(o *server.Options) *tls.Config { return o.MQTT.TLSConfig },
		"nats.websocket":                 func(o *server.Options) *tls.Config { return o.Websocket.TLSConfig },
	}
	conf := `server_name: a
		accounts { OTHER {} }
		tls { <nats> }
		routes_tls: { <nats.cluster> }
		cluster { name: a, listen: "127.0.0.1:1", routes: ["nats://127.0.0.1:1", "nats://127.0.0.1:2", "nats://127.0.0.1:3"], tls: $routes_tls }
		Gateway { name: a, listen: "127.0.0.1:4", TLS { <nats.gateway> }, gateways: [{ name: b, url: "nats://127.0.0.1:5", tls { <nats.gateway.gateways.0> } }] }
		leaf { listen: "127.0.0.1:6", tls { <nats.leafnodes> }, remotes: [
			{ account: OTHER, url: "nats://127.0.0.1:7" }
			{ account: OTHER, url: "wss://127.0.0.1:8", tls { <nats.leafnodes.remotes.1> }, proxy { url: "https://127.0.0.1:9", tls { <nats.leafnodes.remotes.1.proxy> } } }
		] }
		mqtt { listen: "127.0.0.1:10", tls { certs: [{ <nats.mqtt> }] } }
		ws { listen: "127.0.0.1:11", tls { <nats.websocket> } }`
	dirs := map[string]string{}
	var keys []string
	for use := range blocks {
		dirs[use] = t.TempDir()
		cert, key := ca.Write(t, dirs[use], "old."+use)
		conf = strings.Replace(conf, "<"+use+">", fmt.Sprintf("cert_file: %q, key_file: %q", cert, key), 1)
		keys = append(keys, key)
	}
	e, log := watchingEngine(t, conf)
	first, err := e.NextServerOptions()
	testkit.Must(t, err)

	end := time.Now().Add(time.Hour).Truncate(time.Second)
	for use, dir := range dirs {
		ca.WriteUntil(t, dir, end, "new."+use)
	}
	for _, key := range keys {
		testkit.Must(t, os.Chmod(key, 0o644)) // the default in Kubernetes, which nats-server accepts
	}
	awaitExpiries(t, e, end)

	// Neither the running server nor a restarted one depends on the files from here on.
	const refusal = "keeping the current certificate"
	before := strings.Count(log.String(), refusal)
	for _, key := range keys {
		testkit.Must(t, os.WriteFile(key, nil, 0o600))
	}
	testkit.Eventually(t, "the faulty pairs to be logged", func() bool { return strings.Count(log.String(), refusal) >= before+len(keys) })
	restarted, err := e.NextServerOptions()
	testkit.Must(t, err)

	for use, configOf := range blocks {
		for _, options := range []*server.Options{first, restarted} {
			if asServer, asClient := presented(t, configOf(options), ""); asServer != "new."+use || asClient != "new."+use {
				t.Errorf("%s presents %s as a server and %s as a client", use, asServer, asClient)
			}
		}
		if !slices.ContainsFunc(e.CertificateExpiries(), func(c certificate.Expiry) bool { return c.Use == use }) {
			t.Errorf("no expiry is reported for %s", use)
		}
	}
}

func TestServerNameSelectsAmongRenewedCertificates(t *testing.T) {
	t.Parallel()
	ca := certificatetest.New(t, t.TempDir())
	dirA, dirB := t.TempDir(), t.TempDir()
	certA, keyA := ca.Write(t, dirA, "old.a", "a.example")
	certB, keyB := ca.Write(t, dirB, "old.b", "b.example")
	e, _ := watchingEngine(t, fmt.Sprintf("tls { certs: [{ cert_file: %q, key_file: %q }, { cert_file: %q, key_file: %q }] }", certA, keyA, certB, keyB))

	end := time.Now().Add(time.Hour).Truncate(time.Second)
	ca.WriteUntil(t, dirA, end, "new.a", "a.example")
	ca.WriteUntil(t, dirB, end, "new.b", "b.example")
	awaitExpiries(t, e, end)
	for name, want := range map[string]string{"": "new.a", "a.example": "new.a", "b.example": "new.b", "c.example": "new.a"} {
		if got, _ := presented(t, e.ServerOptions().TLSConfig, name); got != want {
			t.Errorf("a client that asks for %q gets %s, want %s", name, got, want)
		}
	}
}

func TestStapledCertificateIsLeftToNATS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca := certificatetest.New(t, dir)
	end := time.Now().Add(time.Hour).Truncate(time.Second)
	cert, key := ca.WriteUntil(t, dir, end, "a.example")
	e, log := watchingEngine(t, fmt.Sprintf("ocsp { mode: always }\ntls { cert_file: %q, key_file: %q, ca_file: %q }", cert, key, ca.File))

	ca.Write(t, dir, "a.example")
	testkit.Eventually(t, "the advice to restart", func() bool { return strings.Contains(log.String(), "cannot be reloaded: restart the server") })
	awaitExpiries(t, e, end)
	// The certificate names no responder, so this error shows that nats-server wants to staple it.
	if err := e.CheckServer(); err == nil || !strings.Contains(err.Error(), "no available ocsp servers") {
		t.Errorf("got %v", err)
	}
}

func TestLeafRemoteConnectsWithRenewedCertificate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca := certificatetest.New(t, dir)
	hubCert, hubKey := ca.Write(t, t.TempDir(), "127.0.0.1")
	hubTLS, err := server.GenTLSConfig(&server.TLSConfigOpts{CertFile: hubCert, KeyFile: hubKey, CaFile: ca.File, Verify: true})
	testkit.Must(t, err)
	hubOptions := &server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, NoLog: true}
	hubOptions.LeafNode = server.LeafNodeOpts{Host: "127.0.0.1", Port: server.RANDOM_PORT, TLSConfig: hubTLS}
	hub, err := server.NewServer(hubOptions)
	testkit.Must(t, err)
	hub.Start()
	t.Cleanup(hub.WaitForShutdown)
	t.Cleanup(hub.Shutdown)
	if !hub.ReadyForConnections(testkit.WaitLimit) {
		t.Fatal("the hub has not started")
	}

	cert, key := ca.WriteUntil(t, dir, time.Now().Add(-time.Minute))
	opts := enginetest.Options(t)
	opts.Config = fmt.Appendf(nil, `accounts { OTHER {} }
		leafnodes { remotes: [{ account: OTHER, url: "tls://127.0.0.1:%d", tls { cert_file: %q, key_file: %q, ca_file: %q } }] }`,
		hubOptions.LeafNode.Port, cert, key, ca.File)
	enginetest.Start(t, opts)
	if hub.NumLeafNodes() > 0 {
		t.Fatal("the hub accepts an expired certificate")
	}
	ca.Write(t, dir)
	testkit.Eventually(t, "the leaf node to connect", func() bool { return hub.NumLeafNodes() == 1 })
}

func TestLocalCommandsLearnOfRenewalOnceTheirFilesCanBeWritten(t *testing.T) {
	t.Parallel()
	ca := certificatetest.New(t, t.TempDir())
	dir := t.TempDir()
	cert, key := ca.Write(t, dir, "127.0.0.1")
	opts := enginetest.Options(t)
	opts.Config = fmt.Appendf(nil, "tls { cert_file: %q, key_file: %q }", cert, key)
	e, err := engine.New(opts)
	testkit.Must(t, err)
	var diskFull atomic.Bool
	var trusted atomic.Value
	stop, err := e.OpenLocalAccess(func(access engine.LocalAccess) error {
		if diskFull.Load() {
			return syscall.ENOSPC
		}
		trusted.Store(string(access.CA))
		return nil
	})
	testkit.Must(t, err)
	t.Cleanup(stop)
	e.WatchCertificates()
	t.Cleanup(func() { _ = e.Stop(t.Context()) })

	diskFull.Store(true)
	end := time.Now().Add(time.Hour).Truncate(time.Second)
	ca.WriteUntil(t, dir, end, "127.0.0.1")
	awaitExpiries(t, e, end)
	diskFull.Store(false)

	renewed, err := os.ReadFile(cert)
	testkit.Must(t, err)
	testkit.Eventually(t, "local commands trust the renewed certificate", func() bool {
		return strings.Contains(trusted.Load().(string), string(renewed))
	})
}

func TestRoutesKeepCertificateUntilTheyKnowTheNewCA(t *testing.T) {
	t.Parallel()
	ca := certificatetest.New(t, t.TempDir())
	dir := t.TempDir()
	cert, key := ca.Write(t, dir, "old")
	e, log := watchingEngine(t, fmt.Sprintf(`server_name: n1
		cluster { name: c, listen: "127.0.0.1:6222", routes: ["nats://a:6222", "nats://b:6222", "nats://c:6222"]
		tls { cert_file: %q, key_file: %q, ca_file: %q } }`,
		cert, key, ca.File))

	certificatetest.New(t, t.TempDir()).Write(t, dir, "from another CA")
	testkit.Eventually(t, "the warning", func() bool { return strings.Contains(log.String(), "other servers would reject it") })
	if got, _ := presented(t, e.ServerOptions().Cluster.TLSConfig, ""); got != "old" {
		t.Errorf("the routes present %q", got)
	}
}

func TestVarzHasExpiryAndListenerStillFollowsRenewal(t *testing.T) {
	t.Parallel()
	ca := certificatetest.New(t, t.TempDir())
	dir := t.TempDir()
	end := time.Now().Add(time.Hour).Truncate(time.Second)
	cert, key := ca.WriteUntil(t, dir, end, "127.0.0.1")
	opts := enginetest.Options(t)
	opts.Config = fmt.Appendf(nil, "tls { cert_file: %q, key_file: %q, handshake_first: true }", cert, key)
	e := enginetest.Start(t, opts)
	varz, err := e.Server().Varz(nil)
	testkit.Must(t, err)
	if !varz.TLSCertNotAfter.Equal(end) {
		t.Errorf("tls_cert_not_after is %v, want %v", varz.TLSCertNotAfter, end)
	}

	renewedEnd := end.Add(time.Hour)
	ca.WriteUntil(t, dir, renewedEnd, "127.0.0.1")
	awaitExpiries(t, e, renewedEnd)
	conn, err := tls.Dial("tcp", strings.TrimPrefix(e.ClientURL(), "tls://"), ca.Client()) // an address is sent as no server name
	testkit.Must(t, err)
	defer conn.Close()
	if got := conn.ConnectionState().PeerCertificates[0].NotAfter; !got.Equal(renewedEnd) {
		t.Errorf("the listener's certificate ends at %v, want %v", got, renewedEnd)
	}
}
