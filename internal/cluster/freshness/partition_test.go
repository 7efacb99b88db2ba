package freshness_test

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/freshness"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// startIsolatedNode returns the lease of a data node that reaches only an edge.
func startIsolatedNode(t *testing.T) *freshness.Lease {
	e := enginetest.Start(t, enginetest.Options(t))
	start := func(self peers.Node) *peers.Peers {
		nc := enginetest.Connect(t, e, natsconf.ComponentPeers, nats.NoEcho())
		p, err := peers.New(nc, self, peers.Options{Connected: func() map[string]time.Time { return nil }})
		testkit.Must(t, err)
		testkit.Must(t, p.Start(t.Context()))
		t.Cleanup(func() { testkit.Must(t, p.Stop(context.Background())) })
		return p
	}
	start(peers.Node{Name: "edge"})
	p := start(peers.Node{Name: "n1", Stores: true})
	testkit.Eventually(t, "the edge is known", func() bool { return len(p.Others()) == 1 })
	view := &node{}
	view.isCut.Store(true)
	lease := freshness.New(freshness.Deps{
		Peers:        p,
		Views:        map[string]freshness.View{bucket: view},
		AwaitClients: func(context.Context) error { return nil },
		CanStore:     func() bool { return false },
	})
	testkit.Must(t, lease.Start(t.Context()))
	t.Cleanup(func() { testkit.Must(t, lease.Stop(context.Background())) })
	return lease
}

func TestEveryConnectedNodeReachesAMajority(t *testing.T) {
	t.Parallel()
	nodes, _ := startNodes(t)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	for _, n := range nodes {
		testkit.Must(t, n.AwaitMajority(ctx, time.Now()))
	}
}

func TestNodeThatReachesOnlyAnEdgeWaitsForAMajority(t *testing.T) {
	t.Parallel()
	lease := startIsolatedNode(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if lease.AwaitMajority(ctx, time.Now()) == nil {
		t.Error("the node does not wait")
	}
}

func TestNodeWithoutMajorityMayLackDeletions(t *testing.T) {
	t.Parallel()
	if !startIsolatedNode(t).MayLackDeletions() {
		t.Error("the node trusts its stored data")
	}
}
