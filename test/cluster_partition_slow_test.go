//go:build e2e && slow

package test

import (
	"context"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// eachWay calls f for the proxies of all the node's routes.
func (c *severable) eachWay(node int, f func(*network)) {
	for between, way := range c.ways {
		if between[0] == node || between[1] == node {
			f(way)
		}
	}
}

// blackHole holds back all traffic of a node without closing its routes. heal delivers it.
func (c *severable) blackHole(node int) (heal func()) {
	c.eachWay(node, func(way *network) {
		way.setTarget()
		way.each(func(l *link) { l.stall(time.Hour) })
	})
	return func() {
		c.heal(node)
		c.eachWay(node, (*network).heal)
	}
}

func TestWritesDoNotCommitAfterAccessIsLostInAnyPartition(t *testing.T) {
	t.Parallel()
	closed := func(c *severable, node int) func() {
		c.isolate(node)
		return func() { c.heal(node) }
	}
	// Too short for any node to notice, and for the routes to close.
	delayed := func(c *severable, node int) func() {
		c.eachWay(node, func(way *network) { way.each(func(l *link) { l.stall(1800 * time.Millisecond) }) })
		return func() {}
	}
	for _, tc := range []struct {
		name, leads string
		edges       int
		cut         func(*severable, int) (heal func())
	}{
		{"a follower is delayed", "", 0, delayed},
		{"a follower is black-holed", "", 0, (*severable).blackHole},
		{"the owner of the runs is cut off", "STATUS", 0, closed},
		{"the owner of the runs is delayed", "STATUS", 0, delayed},
		{"the leader of the directory is black-holed", "KV_directory", 0, (*severable).blackHole},
		{"an edge is cut off", "", 1, closed},
		{"an edge is delayed", "", 1, delayed},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c := startSeverable(t, tc.edges)
			away := c.follower(t)
			if tc.edges > 0 {
				away = 3
			} else if tc.leads != "" {
				away = slices.Index(c.Nodes, c.leader(t, tc.leads))
			}
			w := prepareLateWrites(t, c, away)
			w.run(tc.cut(c, away))
		})
	}
}

// One of the three leads the keys, and one serves the edge's watch of them.
func TestWritesDoNotCommitThroughAnEdgeThatLostOneDataNode(t *testing.T) {
	t.Parallel()
	for lost, name := range []string{"n1", "n2", "n3"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startSeverable(t, 1)
			w := prepareLateWrites(t, c, 3)
			c.cut(3, lost)
			w.run(func() { c.heal(3) })
		})
	}
}

// A load balancer sends a worker to a node for as long as that is ready.
func TestARunOutlastsTheReadinessOfItsWorkersCutOffNode(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"follower", "black-holed follower", "owner", "edge"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			c := startSeverable(t, 1)
			away := c.follower(t)
			switch fault {
			case "owner":
				away = slices.Index(c.Nodes, c.leader(t, "STATUS"))
			case "edge":
				away = 3
			}
			worker := newHTTPPublisher(t, c.Nodes[away].statuswire, "c1")
			worker.mustRun(t, "PUT", "dead", `{"timeout":"5s"}`)
			worker.mustRun(t, "PUT", "live", `{"timeout":"2s"}`)
			if fault == "black-holed follower" {
				c.blackHole(away)
			} else {
				c.isolate(away)
			}
			testkit.Eventually(t, "the node is not ready", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
				defer cancel()
				worker.runCall(ctx, "POST", "live/heartbeat", "")
				code, _ := c.Nodes[away].get(t, "/readyz", "")
				return code == http.StatusServiceUnavailable
			})
			worker.s = c.Nodes[(away+1)%3].statuswire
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
