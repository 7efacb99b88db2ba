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

// routes are those of one node.
type routes struct{ to atomic.Value }

func (r *routes) set(since time.Time, nodes ...string) {
	to := map[string]time.Time{}
	for _, node := range nodes {
		to[node] = since
	}
	r.to.Store(to)
}

func (r *routes) options() peers.Options {
	return peers.Options{Hello: 100 * time.Millisecond, Linked: func() map[string]time.Time {
		to, _ := r.to.Load().(map[string]time.Time)
		return to
	}}
}

func reachOf(p *peers.Peers) string {
	switch heard, linked := p.Reach(); {
	case !linked:
		return "alone"
	case !heard:
		return "linked"
	}
	return "heard"
}

func TestANodeKnowsWhetherItHearsMostOfThoseThatStore(t *testing.T) {
	e := enginetest.Start(t, enginetest.Options(t))
	var ofN1 routes
	n1 := node(t, e, peers.Node{Name: "n1", Stores: true}, ofN1.options(), nil)
	node(t, e, peers.Node{Name: "edge"}, new(routes).options(), nil)
	others := enginetest.Connect(t, e, natsconf.PartPeers)
	hello := func(node string) {
		if err := others.Publish("peers.tell.hello."+node, []byte(`{"node":"`+node+`","stores":true,"since":"2024-01-19T12:00:00Z"}`)); err != nil {
			t.Fatal(err)
		}
	}
	began := time.Now()
	reach := func(since time.Time, connected ...string) string {
		ofN1.set(since, connected...)
		return reachOf(n1)
	}
	if got := reach(began); got != "heard" {
		t.Errorf("a node that knows of no other: %v", got)
	}
	hello("n2")
	hello("n3")
	testkit.Eventually(t, "all are known", func() bool { return len(n1.Others()) == 3 })
	if got := reach(began, "edge"); got != "alone" {
		t.Errorf("connected to an edge only: %v", got)
	}
	testkit.Eventually(t, "the others are silent", func() bool { return reach(began, "n2", "n3") == "linked" })
	if got := reach(time.Now(), "n2"); got != "heard" {
		t.Errorf("one of them is back, and not heard yet: %v", got)
	}
	testkit.Eventually(t, "one of them is heard", func() bool { hello("n2"); return reach(began, "n2") == "heard" })
}

func TestWhoReachesOneOfThreeIsAloneOnlyIfThatOneIs(t *testing.T) {
	e := enginetest.Start(t, enginetest.Options(t))
	var ofEdge, ofN1 routes
	began := time.Now()
	ofEdge.set(began, "n1")
	edge := node(t, e, peers.Node{Name: "edge"}, ofEdge.options(), nil)
	for name, r := range map[string]*routes{"n1": &ofN1, "n2": {}, "n3": {}} {
		node(t, e, peers.Node{Name: name, Stores: true}, r.options(), nil)
	}
	testkit.Eventually(t, "both are alone", func() bool { return len(edge.Others()) == 3 && reachOf(edge) == "alone" })
	for _, node := range []string{"n1", "unknown"} {
		ofEdge.set(time.Now().Add(time.Hour), node)
		if got := reachOf(edge); got != "linked" {
			t.Errorf("by a route over which %s has said nothing yet: %v", node, got)
		}
	}
	ofEdge.set(began, "n1")
	ofN1.set(began, "n2")
	testkit.Eventually(t, "the other one is not alone any more", func() bool { return reachOf(edge) == "linked" })
}
