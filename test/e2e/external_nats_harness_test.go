//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// theirServer is a process of the plain nats-server, as a team would already run it.
type theirServer struct {
	Address string // for clients

	bin, conf string
	cmd       *exec.Cmd
	exited    chan struct{}
	log       logtest.Log
}

func natsServerBinary(t testing.TB) string {
	t.Helper()
	bin, err := buildNATSServer()
	testkit.Must(t, err)
	return bin
}

// startTheirServer starts a server with the given lines in its configuration.
func startTheirServer(t testing.TB, conf string) *theirServer {
	t.Helper()
	s := &theirServer{Address: freeAddress(t), bin: natsServerBinary(t), conf: filepath.Join(t.TempDir(), "nats-server.conf")}
	s.configure(t, conf)
	s.start(t)
	t.Cleanup(func() {
		s.kill()
		if t.Failed() {
			t.Logf("the end of the log of their server %s:\n%s", s.Address, lastLines(s.log.String(), 20))
		}
	})
	return s
}

func (s *theirServer) configure(t testing.TB, conf string) {
	t.Helper()
	testkit.Must(t, os.WriteFile(s.conf, fmt.Appendf(nil, "listen: %q\n%s\n", s.Address, conf), 0o600))
}

func (s *theirServer) start(t testing.TB) {
	t.Helper()
	s.cmd = exec.Command(s.bin, "-c", s.conf)
	s.cmd.Stdout, s.cmd.Stderr = &s.log, &s.log
	exited := make(chan struct{})
	s.exited = exited
	testkit.Must(t, startChild(s.cmd, func(error) { close(exited) }))
	testkit.Eventually(t, "their server listens", func() bool {
		conn, err := net.Dial("tcp", s.Address)
		return err == nil && conn.Close() == nil
	})
}

func (s *theirServer) kill() {
	_ = s.cmd.Process.Kill()
	<-s.exited
}

// startTheirCluster starts three servers that have routes to each other.
func startTheirCluster(t testing.TB, conf string) (servers []*theirServer) {
	t.Helper()
	routes := []string{freeAddress(t), freeAddress(t), freeAddress(t)}
	for i, route := range routes {
		servers = append(servers, startTheirServer(t, fmt.Sprintf("%s\nserver_name: theirs%d\ncluster { name: theirs, listen: %q, routes: [\"nats://%s\"] }",
			conf, i, route, strings.Join(routes, `", "nats://`))))
	}
	return servers
}

func urlsOf(servers ...*theirServer) string {
	var urls []string
	for _, s := range servers {
		urls = append(urls, "nats://"+s.Address)
	}
	return strings.Join(urls, ",")
}

// connectToTheirs connects as one of the team's services.
func connectToTheirs(t testing.TB, urls string, options ...nats.Option) *nats.Conn {
	t.Helper()
	nc, err := nats.Connect(urls, append(options, nats.Timeout(testkit.WaitLimit), nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond))...)
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	return nc
}

// externalNATSFlags returns the flags of `serve` for an external_nats block.
func externalNATSFlags(t testing.TB, urls, settings string) []string {
	t.Helper()
	return []string{"--config", writeConfig(t, fmt.Sprintf("external_nats {\nurls: [%q]\n%s\n}\n", urls, settings))}
}

// awaitLink waits until Statuswire's subscription has reached the connection's server.
func awaitLink(t testing.TB, nc *nats.Conn) {
	t.Helper()
	testkit.Eventually(t, "Statuswire replies", func() bool {
		_, err := nc.Request("status.nowhere._run", []byte(`{"op":"list"}`), time.Second)
		return !errors.Is(err, nats.ErrNoResponders) && !errors.Is(err, nats.ErrTimeout)
	})
}

func (s *statuswire) awaitLog(t testing.TB, text string) {
	t.Helper()
	testkit.Eventually(t, "the log has "+text, func() bool { return strings.Contains(s.Log(), text) })
}
