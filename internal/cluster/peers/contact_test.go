package peers_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// routes fakes the routes of one node.
type routes struct{ to atomic.Value }

func (r *routes) set(since time.Time, nodes ...string) {
	to := map[string]time.Time{}
	for _, node := range nodes {
		to[node] = since
	}
	r.to.Store(to)
}

func (r *routes) options() peers.Options {
	return peers.Options{HelloInterval: 100 * time.Millisecond, Connected: func() map[string]time.Time {
		to, _ := r.to.Load().(map[string]time.Time)
		return to
	}}
}

func contactState(p *peers.Peers) string {
	if connected, _ := p.Exposure(); connected {
		return "linked"
	}
	return "alone"
}

func TestOnlyDataNodesExposeNode(t *testing.T) {
	e := enginetest.Start(t, enginetest.Options(t))
	var n1Routes routes
	start := time.Now()
	n1 := startNode(t, e, peers.Node{Name: "n1", Stores: true}, n1Routes.options(), nil)
	startNode(t, e, peers.Node{Name: "edge"}, new(routes).options(), nil)
	testkit.Eventually(t, "the edge is known", func() bool { return len(n1.Others()) == 1 })
	n1Routes.set(start, "edge")
	if connected, until := n1.Exposure(); connected || until.After(start) {
		t.Errorf("connected to an edge only: %v, until %v", connected, until)
	}

	others := enginetest.Connect(t, e, natsconf.ComponentPeers)
	heardAfter := time.Now()
	testkit.Must(t, others.Publish("peers.tell.hello.n2", []byte(`{"node":"n2","stores":true,"since":"2024-01-19T12:00:00Z"}`)))
	testkit.Eventually(t, "a data node is known", func() bool { return len(n1.Others()) == 2 })
	if connected, until := n1.Exposure(); connected || until.Before(heardAfter) {
		t.Errorf("after a route has closed: %v, until %v", connected, until)
	}
	n1Routes.set(start, "n2")
	if got := contactState(n1); got != "linked" {
		t.Errorf("connected to a data node: %v", got)
	}
}

func TestEdgeIsIsolatedOnlyIfItsSoleDataNodeIs(t *testing.T) {
	e := enginetest.Start(t, enginetest.Options(t))
	var edgeRoutes, n1Routes routes
	start := time.Now()
	edgeRoutes.set(start, "n1")
	edge := startNode(t, e, peers.Node{Name: "edge"}, edgeRoutes.options(), nil)
	for name, r := range map[string]*routes{"n1": &n1Routes, "n2": {}, "n3": {}} {
		startNode(t, e, peers.Node{Name: name, Stores: true}, r.options(), nil)
	}
	testkit.Eventually(t, "both nodes are isolated", func() bool { return len(edge.Others()) == 3 && contactState(edge) == "alone" })
	for _, node := range []string{"n1", "unknown"} {
		edgeRoutes.set(time.Now().Add(time.Hour), node)
		if got := contactState(edge); got != "linked" {
			t.Errorf("with a new route to %s and no hello yet: %v", node, got)
		}
	}
	edgeRoutes.set(start, "n1")
	n1Routes.set(start, "n2")
	testkit.Eventually(t, "the data node is no longer isolated", func() bool { return contactState(edge) == "linked" })
}
