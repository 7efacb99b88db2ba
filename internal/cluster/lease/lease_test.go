package lease_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/cluster/lease"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const duration = 300 * time.Millisecond

type node struct {
	*lease.Lease
	nc *nats.Conn
}

// startNode joins a cluster of three data nodes. All nodes share one server.
func startNode(t *testing.T, e *engine.Engine, name string, stores bool) node {
	t.Helper()
	nc := enginetest.Connect(t, e, natsconf.ComponentPeers, nats.NoEcho())
	p, err := peers.New(nc, peers.Node{Name: name, Stores: stores}, peers.Options{})
	testkit.Must(t, err)
	l := lease.New(p, "job", 3, duration, time.Now())
	testkit.Must(t, p.Start(t.Context()))
	t.Cleanup(func() { _ = p.Stop(context.Background()) })
	return node{l, nc}
}

func (n node) acquire(t *testing.T, limit time.Duration) *lease.Term {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	return n.Acquire(ctx)
}

func TestTermsNeverOverlap(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	var mu sync.Mutex
	var all []*lease.Term
	var nodes sync.WaitGroup
	for i := range 4 {
		n := startNode(t, e, fmt.Sprint("n", i), i < 3)
		nodes.Go(func() {
			for round := range 5 {
				term := n.acquire(t, testkit.WaitLimit)
				if term == nil {
					t.Errorf("n%d does not get its turn", i)
					return
				}
				mu.Lock()
				for _, earlier := range all {
					if earlier.Valid() && term.Valid() {
						t.Errorf("two terms are valid")
					}
				}
				all = append(all, term)
				mu.Unlock()
				time.Sleep(time.Duration(round) * duration / 20)
				term.Release()
			}
		})
	}
	nodes.Wait()
}

func TestPartitionedHolderExpiresBeforeItsSuccessorBegins(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	a, b, _ := startNode(t, e, "a", true), startNode(t, e, "b", true), startNode(t, e, "c", true)
	first := a.acquire(t, testkit.WaitLimit)
	defer first.Release()
	if second := b.acquire(t, 3*duration); second != nil {
		if first.Valid() { // it expires if this machine stalls
			t.Error("the lease was acquired twice")
		}
		second.Release()
	}
	a.nc.Close()
	defer b.acquire(t, testkit.WaitLimit).Release()
	if first.Valid() {
		t.Error("the partitioned node still holds the lease")
	}
	<-first.Done()
}

func TestEdgesMakeNoMajority(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	a, edge, _ := startNode(t, e, "a", true), startNode(t, e, "e1", false), startNode(t, e, "e2", false)
	if term := a.acquire(t, 3*duration); term != nil {
		term.Release()
		t.Error("one of three data nodes acquired the lease")
	}
	startNode(t, e, "b", true)
	edge.acquire(t, testkit.WaitLimit).Release()
}

func TestStandaloneServerAlwaysHoldsTheLease(t *testing.T) {
	t.Parallel()
	p, err := peers.New(nil, peers.Node{Name: "a"}, peers.Options{})
	testkit.Must(t, err)
	term := lease.New(p, "job", 1, time.Hour, time.Now()).Acquire(t.Context())
	if !term.Valid() {
		t.Error("the term is not valid")
	}
	term.Release()
}
