//go:build integration

package checkpoint_test

import (
	"context"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// plainServer starts a nats-server without authentication, optionally with JetStream storing in
// dir.
func plainServer(t *testing.T, dir string, enableJetStream bool) (*natsserver.Server, *nats.Conn) {
	t.Helper()
	srv, err := natsserver.NewServer(&natsserver.Options{Host: "127.0.0.1", Port: natsserver.RANDOM_PORT, StoreDir: dir, JetStream: enableJetStream, NoLog: true, NoSigs: true})
	if err != nil {
		t.Fatal(err)
	}
	srv.Start()
	t.Cleanup(srv.Shutdown)
	if !srv.ReadyForConnections(testkit.WaitLimit) {
		t.Fatal("server did not start")
	}
	nc, err := nats.Connect(srv.ClientURL(), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return srv, nc
}

func startKeeper(t *testing.T, nc *nats.Conn) (*checkpoint.Store, <-chan error) {
	t.Helper()
	store := newStore(t, checkpoint.Options{Timeout: 2 * time.Second})
	k, err := checkpoint.NewKeeper(nc, engine.StreamCheckpoints, "n1", store, noDetours)
	if err != nil {
		t.Fatal(err)
	}
	started := make(chan error, 1)
	go func() { started <- k.Start(t.Context()) }() // ends when loading has finished
	t.Cleanup(func() { _ = k.Stop(context.Background()) })
	return store, started
}

// A stream that has lost its leader does not respond for some seconds. Clients of a node that
// starts during that time must still be able to resume.
func TestLoadRetriesUntilStreamResponds(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first, nc := plainServer(t, dir, true)
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: engine.StreamCheckpoints, Subjects: []string{"marks.*"}, AllowDirect: true}); err != nil {
		t.Fatal(err)
	}
	store, started := startKeeper(t, nc)
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	h := mustOpen(t, store, key("alice", "1"))
	setSequence(h, engineSubject(1), 9)
	written := func() bool {
		stream, err := js.Stream(t.Context(), engine.StreamCheckpoints)
		return err == nil && stream.CachedInfo().State.Msgs > 0
	}
	testkit.Eventually(t, "the checkpoint is written", written)
	nc.Close()
	first.Shutdown()

	second, nc := plainServer(t, dir, false)
	requests, err := nc.SubscribeSync("$JS.API.STREAM.INFO." + engine.StreamCheckpoints)
	if err != nil {
		t.Fatal(err)
	}
	store, started = startKeeper(t, nc)
	if _, err := requests.NextMsg(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	if err := second.EnableJetStream(&natsserver.JetStreamConfig{StoreDir: dir}); err != nil {
		t.Fatal(err)
	}
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	wantResumesFrom(t, mustOpen(t, store, key("alice", "1")), engineSubject(1), 9)
}
