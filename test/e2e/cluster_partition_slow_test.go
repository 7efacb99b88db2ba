//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/proxytest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// eachProxy calls f for the proxies of all the node's routes.
func (c *partitionableCluster) eachProxy(node int, f func(*proxytest.Proxy)) {
	for pair, proxy := range c.proxies {
		if pair[0] == node || pair[1] == node {
			f(proxy)
		}
	}
}

// blackHole holds back all traffic of a node without closing its routes. heal delivers it.
func (c *partitionableCluster) blackHole(node int) (heal func()) {
	c.eachProxy(node, func(proxy *proxytest.Proxy) {
		proxy.SetTarget()
		proxy.Each(func(l *proxytest.Conn) { l.Stall(time.Hour) })
	})
	return func() {
		c.heal(node)
		c.eachProxy(node, (*proxytest.Proxy).Heal)
	}
}

func TestWritesAfterAccessLossFailInAnyPartition(t *testing.T) {
	t.Parallel()
	closed := func(c *partitionableCluster, node int) func() {
		c.isolate(node)
		return func() { c.heal(node) }
	}
	// The stall is too short for any node to notice or for the routes to close.
	delayed := func(c *partitionableCluster, node int) func() {
		c.eachProxy(node, func(proxy *proxytest.Proxy) { proxy.Each(func(l *proxytest.Conn) { l.Stall(1800 * time.Millisecond) }) })
		return func() {}
	}
	for _, tc := range []struct {
		name, leads string
		edges       int
		cut         func(*partitionableCluster, int) (heal func())
	}{
		{"a follower is delayed", "", 0, delayed},
		{"a follower is black-holed", "", 0, (*partitionableCluster).blackHole},
		{"the owner of the runs is cut off", "STATUS", 0, closed},
		{"the owner of the runs is delayed", "STATUS", 0, delayed},
		{"the leader of the directory is black-holed", "KV_directory", 0, (*partitionableCluster).blackHole},
		{"an edge is cut off", "", 1, closed},
		{"an edge is delayed", "", 1, delayed},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c := startPartitionableCluster(t, tc.edges)
			isolated := c.follower(t)
			if tc.edges > 0 {
				isolated = 3
			} else if tc.leads != "" {
				isolated = slices.Index(c.Nodes, c.leader(t, tc.leads))
			}
			w := prepareLateWrites(t, c, isolated)
			w.run(tc.cut(c, isolated))
		})
	}
}

// When the partition ends, the replaced leader briefly replies from its outdated keys.
func TestWritesAfterAccessLossFailOnReplacedLeaderOfKeys(t *testing.T) {
	t.Parallel()
	c := startPartitionableCluster(t, 0)
	isolated := c.leaderOfKeys(t)
	w := prepareLateWrites(t, c, isolated)
	c.isolate(isolated)
	w.run(func() { c.heal(isolated) })
}

// leaderOfKeys reads the overview, because operators cannot reach that bucket's JetStream API.
func (c *partitionableCluster) leaderOfKeys(t *testing.T) int {
	t.Helper()
	operator, err := keys.ReadToken(keys.Dir(c.Nodes[0].DataDir), "operator")
	testkit.Must(t, err)
	leader := -1
	testkit.Eventually(t, "the keys have a leader", func() bool {
		var overview struct {
			Streams []struct{ Name, Leader string }
		}
		testkit.Must(t, json.Unmarshal([]byte(c.Nodes[0].adminRequest(t, operator, "GET /overview", "")), &overview))
		for _, stream := range overview.Streams {
			if stream.Name == "KV_keys" {
				leader = slices.IndexFunc(c.Nodes, func(n *clusterNode) bool { return n.Name == stream.Leader })
			}
		}
		return leader >= 0
	})
	return leader
}

// One of the three data nodes leads the keys bucket, and one serves the edge's watcher on it.
func TestWritesAfterAccessLossFailOnPartlyConnectedEdge(t *testing.T) {
	t.Parallel()
	for lost, name := range []string{"n1", "n2", "n3"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startPartitionableCluster(t, 1)
			w := prepareLateWrites(t, c, 3)
			c.cut(3, lost)
			w.run(func() { c.heal(3) })
		})
	}
}

// A load balancer keeps sending a worker to a node for as long as the node is ready.
func TestRunSurvivesUntilPartitionedNodeIsUnready(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"follower", "black-holed follower", "owner", "edge"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			c := startPartitionableCluster(t, 1)
			isolated := c.follower(t)
			switch fault {
			case "owner":
				isolated = slices.Index(c.Nodes, c.leader(t, "STATUS"))
			case "edge":
				isolated = 3
			}
			worker := newHTTPPublisher(t, c.Nodes[isolated].statuswire, "c1")
			worker.mustRun(t, "PUT", "dead", `{"timeout":"5s"}`)
			worker.mustRun(t, "PUT", "live", `{"timeout":"2s"}`)
			if fault == "black-holed follower" {
				c.blackHole(isolated)
			} else {
				c.isolate(isolated)
			}
			testkit.Eventually(t, "the node is not ready", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
				defer cancel()
				worker.runCall(ctx, "POST", "live/heartbeat", "")
				code, _ := c.Nodes[isolated].get(t, "/readyz", "")
				return code == http.StatusServiceUnavailable
			})
			worker.s = c.Nodes[(isolated+1)%3].statuswire
			testkit.Eventually(t, "the run without a worker times out", func() bool {
				if run := worker.mustRun(t, "POST", "live/heartbeat", ""); run.State.Ended() {
					t.Fatalf("the live worker's run is %s", run.State)
				}
				return worker.mustRun(t, "GET", "dead", "").State == status.RunTimedOut
			})
			worker.mustRun(t, "POST", "live/end", `{"state":"completed"}`)
		})
	}
}
