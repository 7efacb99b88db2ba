//go:build e2e

package e2e

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// An installer replaces cert.pem and key.pem in dir, in one of the ways that tools do.
type installer func(t *testing.T, dir string, files map[string][]byte)

func installByOverwrite(t *testing.T, dir string, files map[string][]byte) {
	for name, text := range files {
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
}

func installByRename(t *testing.T, dir string, files map[string][]byte) {
	for name, text := range files {
		testkit.Must(t, os.WriteFile(filepath.Join(dir, "next"), text, 0o600))
		testkit.Must(t, os.Rename(filepath.Join(dir, "next"), filepath.Join(dir, name)))
	}
}

// installBySymlink updates dir as Kubernetes updates a mounted Secret.
func installBySymlink(t *testing.T, dir string, files map[string][]byte) {
	version := t.TempDir()
	installByOverwrite(t, version, files)
	testkit.Must(t, os.Symlink(version, filepath.Join(dir, "..next")))
	testkit.Must(t, os.Rename(filepath.Join(dir, "..next"), filepath.Join(dir, "..data")))
	for name := range files {
		if err := os.Symlink(filepath.Join("..data", name), filepath.Join(dir, name)); !errors.Is(err, os.ErrExist) {
			testkit.Must(t, err)
		}
	}
}

// certificateUses are the labels of a securedNode's certificates in the metrics.
var certificateUses = []string{"http", "admin_http", "nats", "nats.cluster", "nats.websocket", "nats.leafnodes"}

// securedNode has a certificate of its own for each listener.
type securedNode struct {
	*clusterNode
	install installer
	// oldName and newName are in the NATS listener's certificate before and after the renewal. With
	// settings, they decide how local commands connect (ADR 0055).
	oldName, newName, settings string

	dirs                              map[string]string // by use
	route, native, leaves, monitoring string            // addresses
}

func (n *securedNode) issue(t *testing.T, ca *certificatetest.Authority, end time.Time, natsName string) {
	for use, dir := range n.dirs {
		name := "127.0.0.1"
		if use == "nats" {
			name = natsName
		}
		cert, key := ca.Issue(t, end, name)
		n.install(t, dir, map[string][]byte{"cert.pem": cert, "key.pem": key})
	}
}

func (n *securedNode) pair(use string) string {
	return fmt.Sprintf("cert_file: %q, key_file: %q", filepath.Join(n.dirs[use], "cert.pem"), filepath.Join(n.dirs[use], "key.pem"))
}

// launch starts the node, and does not wait for it.
func (n *securedNode) launch(t *testing.T, name string, c *cluster, ca *certificatetest.Authority, isEdge bool) {
	n.native = freeAddress(t)
	n.leaves = freeAddress(t)
	n.monitoring = freeAddress(t)
	natsConf := strings.Join([]string{
		"server_name: " + name,
		fmt.Sprintf("https: %q", n.monitoring),
		fmt.Sprintf("tls { %s, ca_file: %q, timeout: 60\n%s\n}", n.pair("nats"), ca.File, n.settings),
		fmt.Sprintf("websocket { listen: %q, tls { %s } }", n.native, n.pair("nats.websocket")),
		fmt.Sprintf("leafnodes { listen: %q, tls { %s, handshake_first: true, timeout: 60 } }", n.leaves, n.pair("nats.leafnodes")),
		fmt.Sprintf(`cluster { name: status, listen: %q, routes: ["nats://%s"], tls { %s, ca_file: %q, timeout: 60 } }`,
			n.route, strings.Join(c.routes, `", "nats://`), n.pair("nats.cluster"), ca.File),
	}, "\n")
	if isEdge {
		natsConf += "\njetstream: disabled"
	}
	config := fmt.Sprintf("native_websocket: true\ntls { %s }\nadmin_tls { %s }", n.pair("http"), n.pair("admin_http"))
	n.clusterNode = &clusterNode{Name: name, statuswire: &statuswire{DataDir: t.TempDir()}}
	n.flags = []string{"--nats", writeConfig(t, natsConf), "--config", writeConfig(t, config)}
	copyKeys(t, c.keysDir, n.DataDir)
	n.start(t)
	n.CA = ca.File
}

// reportsExpiry reports whether the metrics give end as the expiry of every certificate.
func (n *securedNode) reportsExpiry(t *testing.T, end time.Time) bool {
	_, metrics := (&statuswire{HTTP: n.Metrics}).get(t, "", "")
	value := strconv.FormatFloat(float64(end.Unix()), 'g', -1, 64)
	for _, use := range certificateUses {
		if !strings.Contains(metrics, fmt.Sprintf("use=%q} %s\n", use, value)) {
			return false
		}
	}
	return strings.Contains(metrics, "\nstatuswire_certificate_end_timestamp_seconds "+value+"\n")
}

// connect opens a service's and a page's connection. Neither reconnects.
func (n *securedNode) connect(t *testing.T, trust *tls.Config, natsName string) (service, page *nats.Conn) {
	t.Helper()
	login, err := nats.NkeyOptionFromSeed(keys.ServiceFile(n.DataDir))
	testkit.Must(t, err)
	named := trust.Clone()
	named.ServerName = natsName
	service, err = nats.Connect(n.NATS, login, nats.Secure(named), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	t.Cleanup(service.Close)
	page, err = nats.Connect(n.WS, nats.Token(n.run(t, "token", "--user", "alice")), nats.Secure(trust), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	t.Cleanup(page.Close)
	return service, page
}

// useListenersAndCommands fails if any of them meets a certificate that has expired.
func (n *securedNode) useListenersAndCommands(t *testing.T, trust *tls.Config) {
	t.Helper()
	for address, name := range map[string]string{
		strings.TrimPrefix(n.Admin, "https://"): "127.0.0.1",
		n.route:                                 "127.0.0.1",
		n.native:                                "127.0.0.1",
		n.leaves:                                "127.0.0.1",
		n.monitoring:                            n.newName,
	} {
		named := trust.Clone()
		named.ServerName = name
		conn, err := tls.Dial("tcp", address, named)
		if err != nil {
			t.Fatalf("%s at %s: %v", n.Name, address, err)
		}
		_ = conn.Close()
	}
	n.connect(t, trust, n.newName)
	n.run(t, "health", "--timeout", "1m")
	n.run(t, "publish", "c1", "info", "over HTTP", "--ca-file", n.CA)
	wantContains(t, "the conversation", n.run(t, "conversation", "show", "c1"), "alice")
	wantContains(t, "the nodes", n.run(t, "node", "list"), n.Name)
	cli := newNATSCLI(t, n.statuswire)
	wantContains(t, "the nats CLI", cli.run(t, "--context", "service", "pub", "-J", "status.c1.info", `{"text":"over NATS"}`), "Stored in Stream")
}

func TestClusterOutlivesItsFirstCertificates(t *testing.T) {
	t.Parallel()
	const firstLifetime = 8 * time.Second
	ca := certificatetest.New(t, t.TempDir())
	c := &cluster{keysDir: t.TempDir()}
	_, err := keys.Load(c.keysDir)
	testkit.Must(t, err)
	nodes := []*securedNode{
		{install: installByOverwrite, oldName: "127.0.0.1", newName: "127.0.0.1"},
		{install: installByRename, oldName: "127.0.0.1", newName: "127.0.0.1", settings: "verify: true"},
		{install: installBySymlink, oldName: "nats.example.com", newName: "nats.example.com"},
		{install: installBySymlink, oldName: "127.0.0.1", newName: "nats.example.com"}, // the edge node
	}
	began := time.Now()
	firstEnd := began.Add(firstLifetime)
	for _, n := range nodes {
		n.route = freeAddress(t)
		n.dirs = map[string]string{}
		for _, use := range certificateUses {
			n.dirs[use] = t.TempDir()
		}
		n.issue(t, ca, firstEnd, n.oldName)
	}
	c.routes = []string{nodes[0].route, nodes[1].route, nodes[2].route}
	for i, n := range nodes {
		n.launch(t, fmt.Sprintf("n%d", i+1), c, ca, i >= len(c.routes))
	}
	started := make(chan error, 1)
	go func() {
		var errs []error
		for _, n := range nodes {
			errs = append(errs, n.waitReady())
		}
		started <- errors.Join(errs...)
	}()
	select {
	case err = <-started:
	case <-time.After(time.Until(firstEnd)): // a slow machine needs a renewal even to start
		for _, n := range nodes {
			n.issue(t, ca, began.Add(time.Hour), n.oldName)
		}
		err = <-started
	}
	testkit.Must(t, err)

	identity, err := tls.LoadX509KeyPair(ca.Write(t, t.TempDir()))
	testkit.Must(t, err)
	trust := ca.Client()
	trust.Certificates = []tls.Certificate{identity}
	trustAsAtStart := trust.Clone()
	trustAsAtStart.Time = func() time.Time { return began }
	var open []*nats.Conn
	for _, n := range nodes {
		service, page := n.connect(t, trustAsAtStart, n.oldName)
		open = append(open, service, page)
	}

	renewedEnd := began.Add(2 * time.Hour)
	for _, n := range nodes {
		n.issue(t, ca, renewedEnd, n.newName)
	}
	for _, n := range nodes {
		testkit.Eventually(t, n.Name+" to report the renewed certificates", func() bool { return n.reportsExpiry(t, renewedEnd) })
	}
	testkit.Eventually(t, "the first certificates to expire", func() bool { return time.Now().After(firstEnd) })

	nodes[0].run(t, "conversation", "create", "c1", "--owner", "alice")
	for _, n := range nodes {
		n.useListenersAndCommands(t, trust)
	}
	for _, nc := range open {
		if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
			t.Errorf("a connection from before the renewal: %v", err)
		}
	}

	// The other nodes both dial the restarted one and accept its routes, and it verifies them.
	restarted := nodes[0]
	restarted.stopDuringElections(t)
	restarted.start(t)
	restarted.CA = ca.File
	testkit.Must(t, restarted.waitReady())
	restarted.useListenersAndCommands(t, trust)
	if log := restarted.Log(); strings.Contains(log, "certificate has expired") {
		t.Errorf("a peer presented its first certificate:\n%s", log)
	}
}
