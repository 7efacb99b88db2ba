package checkpoint_test

import (
	"context"
	"testing"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// clusterServer starts a clustered server without JetStream.
func clusterServer(t *testing.T) *natsserver.Server {
	t.Helper()
	s, err := natsserver.NewServer(&natsserver.Options{Host: "127.0.0.1", Port: -1, NoLog: true, NoSigs: true, Cluster: natsserver.ClusterOpts{Name: "c", Host: "127.0.0.1", Port: -1}})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(testkit.WaitLimit) {
		t.Fatal("server did not start")
	}
	return s
}

func connect(t *testing.T, s *natsserver.Server) *nats.Conn {
	t.Helper()
	nc, err := nats.Connect(s.ClientURL(), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

func noDetours(bool) map[string]string { return nil }

// startClusterStore returns a store whose Keeper exchanges records with the other nodes.
func startClusterStore(t *testing.T, s *natsserver.Server, name string) *checkpoint.Store {
	t.Helper()
	canceledCtx, cancel := context.WithCancel(t.Context())
	cancel() // skips loading, as there is no stream
	store := newStore(t, checkpoint.Options{})
	nc := connect(t, s)
	k, err := checkpoint.NewKeeper(nc, "MARKS", name, store, noDetours)
	if err != nil {
		t.Fatal(err)
	}
	if err := k.Start(canceledCtx); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = k.Stop(context.Background()) })
	if err := nc.FlushTimeout(testkit.WaitLimit); err != nil { // wait until the subscriptions are active
		t.Fatal(err)
	}
	return store
}
