//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// nodes runs `node list` on this node and returns each node's name, role and state.
func (n *clusterNode) nodes(t testing.TB) (all []string) {
	t.Helper()
	for line := range strings.Lines(n.run(t, "node", "list", "--json")) {
		var m struct {
			Node     string    `json:"node"`
			Role     string    `json:"role"`
			NotReady string    `json:"not_ready"`
			Browsers int       `json:"browsers"`
			Address  string    `json:"address"`
			Silent   time.Time `json:"silent_since"`
		}
		if err := json.Unmarshal([]byte(line), &m); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		text := fmt.Sprintf("%s %s %d", m.Node, m.Role, m.Browsers)
		switch {
		case !m.Silent.IsZero():
			text = m.Node + " silent"
		case m.NotReady != "" || m.Address == "":
			text += " " + m.NotReady + " at " + m.Address
		}
		all = append(all, text)
	}
	return all
}

// TestClusterWideOperations runs the tests of cluster-wide behavior on one shared cluster.
func TestClusterWideOperations(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--config", writeConfig(t, `
limits { connections_per_user: 20, failed_logins: 20, operations: 100000, subscription_changes: 10000, grant_changes: 10000 }`))
	testkit.Eventually(t, "each node knows the others", func() bool {
		return !slices.ContainsFunc(c.Nodes, func(n *clusterNode) bool { return len(n.nodes(t)) != 3 })
	})
	for _, subtest := range []struct {
		name string
		test func(*testing.T, *cluster)
	}{
		{"sessions are listed and kicked across nodes", testSessionsAcrossNodes},
		{"a new conversation is known everywhere", testNewConversationIsVisibleOnAllNodes},
		{"access ends everywhere", testAccessEndsOnAllNodes},
		{"the latest feed follows access on every node", testLatestFeedOnEveryNode},
		{"stalled node is reported and reloads access", testStalledNodeReloadsAccess},
		{"limits apply across nodes", testLimitsApplyAcrossNodes}, // must be last: it exhausts this address's failed logins
	} {
		t.Run(subtest.name, func(t *testing.T) { subtest.test(t, c) })
	}
}

func testSessionsAcrossNodes(t *testing.T, c *cluster) {
	c.create(t, "c1")
	for _, n := range c.Nodes {
		n.subscribe(t, "alice", "status.c1.*")
	}
	// A busy node may reply too late and be left out of the result, so poll.
	for _, n := range c.Nodes {
		testkit.Eventually(t, n.Name+" lists the sessions of all", func() bool {
			var where []string
			for _, s := range n.sessions(t) {
				node, _, _ := strings.Cut(s.ID, "/")
				where = append(where, node)
			}
			return slices.Equal(where, []string{"n1", "n2", "n3"})
		})
		testkit.Eventually(t, n.Name+" lists all nodes, with their addresses", func() bool {
			return slices.Equal(n.nodes(t), []string{"n1 stream 1", "n2 stream 1", "n3 stream 1"})
		})
		testkit.Eventually(t, n.Name+" counts who listens on all", func() bool {
			return strings.Contains(n.run(t, "conversation", "show", "c1"), "3 connections of 1 users")
		})
		testkit.Eventually(t, n.Name+" explains what holds on all", func() bool {
			return strings.Contains(n.run(t, "why", "--user", "alice", "--subject", "status.c1.engine"), "allowed on all nodes")
		})
	}
	testkit.Eventually(t, "all sessions are ended", func() bool {
		r := c.Nodes[1].command(t, "", "session", "kick", "--user", "alice")
		t.Logf("%s%s", r.out, r.err)
		return r.code == 0
	})
	for _, n := range c.Nodes {
		n.waitForNoSessions(t, "alice")
	}
}
