package durable_test

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/durable"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// follower is a replica whose sync succeeds.
type follower struct{}

func (follower) Clustered() bool { return true }

func (follower) SyncsBeforeReply() bool { return true }

func (follower) SyncAppended(string) error { return nil }

func (follower) SyncReplica(string) (durable.Replica, error) { return durable.Replica{Quorum: 2}, nil }

func TestSyncFailsWhileLeaderDoesNotReply(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	join := func(name string) *peers.Peers {
		nc := enginetest.Connect(t, e, natsconf.ComponentPeers, nats.NoEcho())
		p, err := peers.New(nc, peers.Node{Name: name, Stores: true, Since: time.Now()}, peers.Options{})
		testkit.Must(t, err)
		t.Cleanup(func() { testkit.Must(t, p.Stop(context.Background())) })
		return p
	}
	own, other, leader := join("own"), join("other"), join("leader")
	streams := durable.NewStreams(follower{}, own)
	durable.NewStreams(follower{}, other)
	for _, p := range []*peers.Peers{own, other, leader} {
		testkit.Must(t, p.Start(t.Context()))
	}
	testkit.Eventually(t, "the nodes know each other", func() bool { return len(own.Others()) == 2 })

	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if streams.Sync(ctx, "KV_keys") == nil {
		t.Error("Sync succeeded without the leader")
	}
}
