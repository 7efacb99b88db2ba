package freshness_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/freshness"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const bucket = "revocations"

// node has one view, of a bucket whose leader it may not reach.
type node struct {
	*freshness.Lease
	committed        *atomic.Uint64
	revision         atomic.Uint64
	appliedToClients atomic.Uint64
	isCut            atomic.Bool
	staleReads       atomic.Int32 // the next reads are served by a leader that has been replaced
	hasSlowChecks    atomic.Bool
}

func (n *node) Revision() uint64 { return n.revision.Load() }

func (n *node) CatchUp(ctx context.Context, revision uint64) error {
	if n.Revision() >= revision {
		return nil
	}
	return n.Refresh(ctx)
}

func (n *node) Refresh(context.Context) error {
	if n.isCut.Load() {
		return errors.New("no leader")
	}
	if n.staleReads.Add(-1) >= 0 {
		return nil
	}
	n.revision.Store(n.committed.Load())
	return nil
}

func (n *node) awaitClients(ctx context.Context) error {
	if n.hasSlowChecks.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	n.appliedToClients.Store(n.Revision())
	return nil
}

func (n *node) isCurrent() bool {
	isCurrent, _ := n.Contact()
	return isCurrent
}

// startNodes returns three data nodes and an edge.
func startNodes(t *testing.T) (nodes []*node, committed *atomic.Uint64) {
	e := enginetest.Start(t, enginetest.Options(t))
	committed = new(atomic.Uint64)
	var all []*peers.Peers
	start := time.Now()
	for _, name := range []string{"n1", "n2", "n3", "edge"} {
		routes := map[string]time.Time{"n1": start, "n2": start, "n3": start, "edge": start}
		delete(routes, name)
		nc := enginetest.Connect(t, e, natsconf.ComponentPeers, nats.NoEcho())
		p, err := peers.New(nc, peers.Node{Name: name, Stores: name != "edge"}, peers.Options{Connected: func() map[string]time.Time { return routes }})
		testkit.Must(t, err)
		testkit.Must(t, p.Start(t.Context()))
		n := &node{committed: committed}
		n.Lease = freshness.New(freshness.Deps{
			Peers:        p,
			Views:        map[string]freshness.View{bucket: n},
			AwaitClients: n.awaitClients,
			CanStore:     func() bool { return true },
		})
		testkit.Must(t, n.Start(t.Context()))
		t.Cleanup(func() { testkit.Must(t, errors.Join(n.Stop(context.Background()), p.Stop(context.Background()))) })
		nodes = append(nodes, n)
		all = append(all, p)
	}
	for _, p := range all {
		testkit.Eventually(t, "all nodes report", func() bool { return len(p.Holders()) == len(all) })
	}
	return nodes, committed
}

func TestRemovalIsInEffectOnAllNodesWhenItIsConfirmed(t *testing.T) {
	t.Parallel()
	nodes, committed := startNodes(t)
	for i, writer := range nodes {
		revision := committed.Add(1)
		testkit.Must(t, writer.Enforce(t.Context(), bucket, revision))
		for j, n := range nodes {
			if n.appliedToClients.Load() != revision {
				t.Errorf("node %d has not applied the removal through node %d", j, i)
			}
		}
	}
}

func TestReadFromReplacedLeaderConfirmsNoRemoval(t *testing.T) {
	t.Parallel()
	for name, staleReads := range map[string]int32{"briefly": 3, "for longer than a lease": math.MaxInt32} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes, committed := startNodes(t)
			former := nodes[2]
			former.staleReads.Store(staleReads)
			revision := committed.Add(1)
			testkit.Must(t, nodes[0].Enforce(t.Context(), bucket, revision))
			if former.isCurrent() && former.appliedToClients.Load() != revision {
				t.Error("the removal is confirmed while the node serves clients without it")
			}
			former.staleReads.Store(0)
			testkit.Eventually(t, "the node has its lease and the removal", func() bool {
				return former.isCurrent() && former.appliedToClients.Load() == revision
			})
		})
	}
}

// After a restore, the other nodes report revisions that no leader has, until they have reloaded.
func TestLeaseReturnsAfterRestore(t *testing.T) {
	t.Parallel()
	nodes, committed := startNodes(t)
	testkit.Must(t, nodes[0].Enforce(t.Context(), bucket, committed.Add(5)))
	committed.Store(2)
	for _, n := range nodes {
		n.revision.Store(2)
	}
	restoredAt := time.Now()
	for _, n := range nodes {
		testkit.Eventually(t, "the lease is later than the restore", func() bool {
			return time.Since(restoredAt) > freshness.Duration && n.isCurrent()
		})
	}
	testkit.Must(t, nodes[0].Enforce(t.Context(), bucket, committed.Add(1)))
}

func TestRemovalOutlastsLeaseOfNodeThatLacksIt(t *testing.T) {
	t.Parallel()
	nodes, committed := startNodes(t)
	edge := nodes[3]
	edge.isCut.Store(true)
	testkit.Must(t, nodes[0].Enforce(t.Context(), bucket, committed.Add(1)))
	if isCurrent, mayHaveNewer := edge.Contact(); isCurrent || !mayHaveNewer {
		t.Errorf("the edge is current: %v, may have newer statuses: %v", isCurrent, mayHaveNewer)
	}

	// Waiting for another lease to end would take longer than this limit.
	ctx, cancel := context.WithTimeout(t.Context(), freshness.Duration)
	defer cancel()
	for range 10 {
		testkit.Must(t, nodes[0].Enforce(ctx, bucket, committed.Add(1)))
	}
	edge.isCut.Store(false)
	testkit.Eventually(t, "the edge has its lease again", edge.isCurrent)
	if edge.appliedToClients.Load() != committed.Load() {
		t.Error("the edge has its lease without the removals")
	}
}

func TestRemovalOutlastsLeaseOfNodeWhoseClientsStillHaveAccess(t *testing.T) {
	t.Parallel()
	for name, index := range map[string]int{"the writing node": 0, "an edge": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes, committed := startNodes(t)
			slow := nodes[index]
			slow.hasSlowChecks.Store(true)
			testkit.Must(t, nodes[0].Enforce(t.Context(), bucket, committed.Add(1)))
			if slow.isCurrent() {
				t.Error("the removal is confirmed while the node serves clients without it")
			}
			slow.hasSlowChecks.Store(false)
			testkit.Eventually(t, "the node has its lease again", slow.isCurrent)
		})
	}
}

func TestLeaseIsRenewedDuringElection(t *testing.T) {
	t.Parallel()
	nodes, _ := startNodes(t)
	for _, n := range nodes {
		n.isCut.Store(true)
	}
	leaderLostAt := time.Now()
	for _, n := range nodes {
		testkit.Eventually(t, "the lease is valid after any that a leader gave", func() bool {
			return time.Since(leaderLostAt) > freshness.Duration && n.isCurrent()
		})
	}
}

func TestRemovalFailsWhileMajorityLacksIt(t *testing.T) {
	t.Parallel()
	nodes, committed := startNodes(t)
	nodes[1].isCut.Store(true)
	nodes[2].isCut.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), freshness.Duration+time.Second)
	defer cancel()
	err := nodes[0].Enforce(ctx, bucket, committed.Add(1))
	if err == nil || !strings.Contains(err.Error(), "n2") {
		t.Errorf("got %v, want an error that names n2", err)
	}
}
