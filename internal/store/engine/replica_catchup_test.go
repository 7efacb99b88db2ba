package engine

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// startBareServer starts a server with an empty stream S. store adds one message to it.
func startBareServer(t *testing.T) (srv *server.Server, store func()) {
	t.Helper()
	srv, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, JetStream: true, StoreDir: t.TempDir()})
	testkit.Must(t, err)
	srv.Start()
	t.Cleanup(srv.Shutdown)
	nc, err := nats.Connect("", nats.InProcessServer(srv), nats.Timeout(time.Minute))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(time.Minute))
	testkit.Must(t, err)
	_, err = js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "S"})
	testkit.Must(t, err)
	return srv, func() {
		_, err := js.Publish(t.Context(), "S", nil)
		testkit.Must(t, err)
	}
}

func streamUpTo(name string, last uint64) stream {
	return stream{account: server.DEFAULT_GLOBAL_ACCOUNT, name: name, last: last}
}

// A node that lost its data directory must not become ready with only some of the statuses.
func TestAwaitReplicasWaitsForLastSequence(t *testing.T) {
	t.Parallel()
	srv, store := startBareServer(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	stored := 0
	unavailable, err := awaitReplicas(ctx, srv, []stream{streamUpTo("S", 3)}, time.Hour, func([]string) {
		if stored < 3 {
			store()
			stored++
		}
	})
	if err != nil || len(unavailable) != 0 || stored != 3 {
		t.Errorf("returned with %d of 3 messages, unavailable %v: %v", stored, unavailable, err)
	}
}

func TestAwaitReplicasTimesOutOnStalledOrMissingStream(t *testing.T) {
	t.Parallel()
	srv, _ := startBareServer(t)
	all := []stream{streamUpTo("S", 3), streamUpTo("elsewhere", 3)}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if unavailable, err := awaitReplicas(ctx, srv, all, time.Millisecond, func([]string) {}); err != nil || !slices.Equal(unavailable, []string{"S", "elsewhere"}) {
		t.Errorf("without %v: %v", unavailable, err)
	}
	if _, err := awaitReplicas(ctx, srv, all, time.Hour, func([]string) { cancel() }); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
