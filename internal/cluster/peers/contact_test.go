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
	switch inContact, linked := p.Reach(); {
	case !linked:
		return "alone"
	case !inContact:
		return "linked"
	}
	return "in contact"
}

func TestMajorityContactCountsDataNodes(t *testing.T) {
	e := enginetest.Start(t, enginetest.Options(t))
	var n1Routes routes
	n1 := startNode(t, e, peers.Node{Name: "n1", Stores: true}, n1Routes.options(), nil)
	startNode(t, e, peers.Node{Name: "edge"}, new(routes).options(), nil)
	others := enginetest.Connect(t, e, natsconf.ComponentPeers)
	hello := func(node string) {
		if err := others.Publish("peers.tell.hello."+node, []byte(`{"node":"`+node+`","stores":true,"since":"2024-01-19T12:00:00Z"}`)); err != nil {
			t.Fatal(err)
		}
	}
	start := time.Now()
	reach := func(since time.Time, connected ...string) string {
		n1Routes.set(since, connected...)
		return contactState(n1)
	}
	if got := reach(start); got != "in contact" {
		t.Errorf("with no other known nodes: %v", got)
	}
	hello("n2")
	hello("n3")
	testkit.Eventually(t, "all are known", func() bool { return len(n1.Others()) == 3 })
	if got := reach(start, "edge"); got != "alone" {
		t.Errorf("connected to an edge only: %v", got)
	}
	testkit.Eventually(t, "the others are silent", func() bool { return reach(start, "n2", "n3") == "linked" })
	if got := reach(time.Now(), "n2"); got != "in contact" {
		t.Errorf("after a reconnect, before the first hello: %v", got)
	}
	testkit.Eventually(t, "one data node is in contact", func() bool { hello("n2"); return reach(start, "n2") == "in contact" })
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
