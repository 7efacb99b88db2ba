package durable_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/durable"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// follower is a replica whose sync ends with err.
type follower struct{ err error }

func (follower) Clustered() bool { return true }

func (f follower) SyncReplica(string) (durable.Replica, error) {
	return durable.Replica{Quorum: 2}, f.err
}

// The leader never answers a sync request.
func TestSyncWaitsOnlyForUpgradedNodes(t *testing.T) {
	t.Parallel()
	broken := follower{errors.New("disk failure")}
	for name, c := range map[string]struct {
		own, other             follower
		leaderUpgraded, synced bool
	}{
		"the leader cannot sync":      {synced: true},
		"the leader is upgraded":      {leaderUpgraded: true},
		"this node fails":             {own: broken},
		"another upgraded node fails": {other: broken},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := enginetest.Start(t, enginetest.Options(t))
			join := func(name string, upgraded bool) *peers.Peers {
				nc := enginetest.Connect(t, e, natsconf.ComponentPeers, nats.NoEcho())
				p, err := peers.New(nc, peers.Node{Name: name, Stores: true, Durable: upgraded, Since: time.Now()}, peers.Options{})
				testkit.Must(t, err)
				t.Cleanup(func() { testkit.Must(t, p.Stop(context.Background())) })
				return p
			}
			own, other, leader := join("own", true), join("other", true), join("leader", c.leaderUpgraded)
			streams := durable.NewStreams(c.own, own)
			durable.NewStreams(c.other, other)
			for _, p := range []*peers.Peers{own, other, leader} {
				testkit.Must(t, p.Start(t.Context()))
			}
			testkit.Eventually(t, "the nodes know each other", func() bool { return len(own.Others()) == 2 })

			patience := 500 * time.Millisecond
			if c.synced {
				patience = testkit.WaitLimit
			}
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			if err := streams.Sync(ctx, "KV_keys"); (err == nil) != c.synced {
				t.Errorf("Sync returned %v", err)
			}
		})
	}
}
