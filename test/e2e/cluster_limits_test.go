//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// connectWS connects to the node over WebSocket.
func (n *clusterNode) connectWS(token string) (*nats.Conn, error) {
	return nats.Connect(n.WS, nats.Token(token), nats.MaxReconnects(0), nats.Timeout(testkit.WaitLimit))
}

// countUntilAllReject calls try on each node in turn until all reject in a row, and returns the
// number of accepted attempts.
func (c *cluster) countUntilAllReject(t *testing.T, limit int, try func(n *clusterNode, i int) bool) (accepted int) {
	t.Helper()
	for i, refused := 0, 0; refused < len(c.Nodes); i++ {
		if !try(c.Nodes[i%len(c.Nodes)], i) {
			refused++
			continue
		}
		refused = 0
		accepted++
		if accepted > limit {
			t.Fatalf("more than %d", limit)
		}
	}
	return accepted
}

// testLimitsApplyAcrossNodes expects limits of 20 connections per user and 20 failed logins per
// address. Nodes synchronize late on a busy machine, so the exact checks are in
// internal/cluster/limitsync.
func testLimitsApplyAcrossNodes(t *testing.T, c *cluster) {
	token := c.Nodes[0].run(t, "token", "--user", "mallory")
	for i := range 20 {
		nc, err := c.Nodes[i%len(c.Nodes)].connectWS(token)
		if err != nil {
			t.Fatalf("connection %d of 20: %v", i+1, err)
		}
		t.Cleanup(nc.Close)
	}
	for _, n := range c.Nodes {
		testkit.Eventually(t, n.Name+" refuses one more connection", func() bool {
			nc, err := n.connectWS(token)
			if err == nil {
				nc.Close()
			}
			return err != nil
		})
	}
	failures := c.countUntilAllReject(t, 30, func(n *clusterNode, i int) bool {
		_, err := n.connectWS(fmt.Sprint("no token ", i))
		return err != nil && strings.Contains(err.Error(), "Authorization Violation") // any other error is the rate limit
	})
	if failures < 20 {
		t.Errorf("%d failed logins, 20 are allowed", failures)
	}
}
