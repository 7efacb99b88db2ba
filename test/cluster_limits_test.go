//go:build e2e

package test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
)

// comes connects to the node as a browser does. The connection ends with the test.
func (n *clusterNode) comes(t testing.TB, token string) error {
	nc, err := nats.Connect(n.WS, nats.Token(token), nats.MaxReconnects(0), nats.Timeout(startTimeout))
	if err == nil {
		t.Cleanup(nc.Close)
	}
	return err
}

// roundTheNodes tries on one node after the other until all have refused in a row, and
// returns how often it was let through.
func (c *cluster) roundTheNodes(t *testing.T, most int, try func(n *clusterNode, i int) bool) (through int) {
	t.Helper()
	for i, refused := 0, 0; refused < len(c.Nodes); i++ {
		if !try(c.Nodes[i%len(c.Nodes)], i) {
			refused++
			continue
		}
		refused = 0
		if through++; through > most {
			t.Fatalf("more than %d", most)
		}
	}
	return through
}

// testLimitsHoldForAllNodes is of nodes that allow a user 20 connections, and an address 20
// failed logins. A node hears late of the others when the machine is busy: what is exact
// stands in the tests of internal/cluster/limitsync.
func testLimitsHoldForAllNodes(t *testing.T, c *cluster) {
	token := c.Nodes[0].run(t, "token", "--user", "mallory")
	connections := c.roundTheNodes(t, 30, func(n *clusterNode, _ int) bool { return n.comes(t, token) == nil })
	failures := c.roundTheNodes(t, 30, func(n *clusterNode, i int) bool {
		err := n.comes(t, fmt.Sprint("no token ", i))
		return err != nil && strings.Contains(err.Error(), "Authorization Violation") // else it has to wait
	})
	t.Logf("%d connections of 20, %d failed logins of 20", connections, failures)
	if connections < 20 || failures < 20 {
		t.Errorf("%d connections and %d failed logins, 20 are allowed", connections, failures)
	}
}
