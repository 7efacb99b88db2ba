package e2e

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// serviceTimers are the durations of the events, and of the clients' timers.
type serviceTimers struct {
	reconnectWait time.Duration // 0 keeps the clients' default
	downtime      time.Duration // of a node that restarts
	headStart     time.Duration // of the first nodes of a cluster that starts slowly
}

func testServicesSurviveBadDay(t *testing.T, timers serviceTimers) {
	t.Run("restart of a single node", func(t *testing.T) {
		t.Parallel()
		n := &clusterNode{Name: "the node", statuswire: &statuswire{DataDir: t.TempDir()}}
		n.flags = []string{"--http", freeAddress(t), "--nats-listen", freeAddress(t)}
		n.restart(t)
		services := startServiceFleet(t, n.statuswire, timers)
		testkit.Must(t, n.Stop())
		services.publishWhileDisconnected(t)
		time.Sleep(timers.downtime)
		n.restart(t)
		services.wantPublishing(t)
		services.wantBufferedStatuses(t, n.statuswire)
	})
	t.Run("restart of a cluster node", func(t *testing.T) {
		t.Parallel()
		n := startCluster(t, 3).Nodes[0]
		services := startServiceFleet(t, n.statuswire, timers)
		testkit.Must(t, n.Stop())
		time.Sleep(timers.downtime)
		n.restart(t)
		services.wantPublishing(t)
	})
	t.Run("slow start with a data node first", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, 3)
		testServicesSurviveSlowStart(t, c, c.Nodes[0], timers)
	})
	t.Run("slow start with an edge first", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, 3)
		edge := c.joinEdge(t, "edge")
		testkit.Must(t, edge.waitReady())
		testServicesSurviveSlowStart(t, c, edge, timers)
	})
}

func testServicesSurviveSlowStart(t *testing.T, c *cluster, first *clusterNode, timers serviceTimers) {
	before := first.statuswire // it has the addresses
	services := startServiceFleet(t, before, timers)
	for _, n := range c.Nodes {
		n.Kill()
	}
	services.publishWhileDisconnected(t)
	first.start(t)
	testkit.Eventually(t, "the built-in key has reconnected", services.goConns["service"].IsConnected)
	time.Sleep(timers.headStart)

	report, err := connectAs(t, before, "system").Request("$SYS.REQ.SERVER.PING.VARZ", nil, testkit.WaitLimit)
	testkit.Must(t, err)
	wantContains(t, "the report of the waiting node", string(report.Data), `"server_name":"`+first.Name+`"`)

	for _, n := range c.others(first) {
		n.start(t)
	}
	c.awaitReady(t)
	services.wantPublishing(t)
	services.wantBufferedStatuses(t, first.statuswire)
}
