//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestNodeRemovalThroughEdgeClearsMetrics(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	edge, lostEdge, lostData := c.joinEdge(t, "e1"), c.joinEdge(t, "e2"), c.Nodes[2]
	c.awaitReady(t)
	awaitRefusal := func(name, reason string) {
		t.Helper()
		testkit.Eventually(t, name+": "+reason, func() bool {
			r := edge.command(t, "", "node", "remove", name)
			if r.code == 0 {
				t.Fatalf("%s was removed", name)
			}
			return strings.Contains(r.err, reason)
		})
	}
	awaitMetric := func(text string, present bool, nodes ...*clusterNode) {
		t.Helper()
		for _, n := range nodes {
			testkit.Eventually(t, text+" changes on "+n.Name, func() bool { return strings.Contains(metricsText(t, n.statuswire), text) == present })
		}
	}
	awaitRefusal("unknown", "no such node")
	for _, lost := range []*clusterNode{lostEdge, lostData} {
		awaitMetric(lost.Name+`",self="false"} 1`, true, edge)
		awaitRefusal(lost.Name, "still running")
		lost.Kill()
	}
	awaitMetric("statuswire_data_nodes_missing 1", true, c.Nodes[:2]...)
	for _, lost := range []*clusterNode{lostEdge, lostData} {
		series := `statuswire_node_up{node="` + lost.Name + `",self="false"}`
		awaitMetric(series+" 0", true, edge)
		testkit.Eventually(t, lost.Name+" is removed", func() bool { return edge.command(t, "", "node", "remove", lost.Name).code == 0 })
		awaitMetric(series, false, c.Nodes[0], c.Nodes[1], edge)
	}
	awaitMetric("statuswire_data_nodes_missing 0", true, c.Nodes[:2]...)
	testkit.Eventually(t, "a kick reaches every node", func() bool { return edge.command(t, "", "session", "kick", "--user", "bob").code == 0 })
}
