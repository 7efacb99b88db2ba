//go:build e2e

package e2e

import (
	"net"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/proxytest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Edges reach each other only at the addresses that they advertise, which are proxies here. While
// a proxy is down, connections to it are refused.
func TestEdgesReconnectAfterPartition(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.advertised = map[string]string{}
	for _, name := range []string{"e1", "e2"} {
		listen := freeAddress(t)
		c.advertised[listen] = freeAddress(t)
		c.joinWith(t, name, listen, edgeConfig())
	}
	c.awaitReady(t)
	e1, e2 := c.Nodes[3], c.Nodes[4]
	kick := func() cliResult { return e1.command(t, "", "session", "kick", "--user", "bob") }

	const warning = "no route to a running node"
	for cuts := 1; cuts <= 2; cuts++ { // in the first round, the edges have never been connected
		e2.logIn(t, "bob")
		if r := kick(); r.code == 0 || !strings.Contains(r.err, "no reply from e2") {
			t.Fatalf("cut %d: the kick does not report that it missed e2: %+v", cuts, r)
		}
		testkit.Eventually(t, "the cut is logged", func() bool { return strings.Count(e1.Log(), warning) == cuts })
		var proxies []*proxytest.Proxy
		for listen, advertised := range c.advertised {
			address, err := net.ResolveTCPAddr("tcp", advertised)
			testkit.Must(t, err)
			proxies = append(proxies, proxytest.StartAt(t, address, listen))
		}
		testkit.Eventually(t, "the route is complete", func() bool { return strings.Count(e1.Log(), "the route to a node is restored") == cuts })
		testkit.Eventually(t, "the kick reaches every node", func() bool { return kick().code == 0 })
		testkit.Eventually(t, "bob is disconnected", func() bool { return len(e2.sessions(t)) == 0 })
		for _, proxy := range proxies {
			proxy.Close()
		}
	}
}
