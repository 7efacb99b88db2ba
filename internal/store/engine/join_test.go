//go:build integration

package engine_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/datadir"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// replicaCount returns the stream's configured replicas.
func replicaCount(t *testing.T, stream jetstream.Stream) int {
	t.Helper()
	info, err := stream.Info(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return info.Config.Replicas
}

func TestClusterNodesJoinAndLeave(t *testing.T) {
	t.Parallel()
	options := enginetest.Cluster(t, 1)
	var engines []*engine.Engine
	var started []<-chan error
	add := func(opts engine.Options) *engine.Engine {
		e, done := startAsync(t, opts)
		engines, started = append(engines, e), append(started, done)
		return e
	}

	wantWaitingFor(t, add(options[0]), "(connection refused)", "1 of 3 reachable, 2 needed; the first start needs all 3")
	edge := add(options[3])
	wantWaitingFor(t, edge, "(connection refused)", "1 of 3 reachable, 2 needed")
	add(options[1])
	add(options[2])
	for i, done := range started {
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		if waitingFor := engines[i].Waits(); waitingFor != "" {
			t.Errorf("still waiting for %s after Start returned", waitingFor)
		}
	}
	n0, n1, n2 := engines[0], engines[2], engines[3]

	t.Run("edge uses the data nodes' streams", func(t *testing.T) {
		publish(t, enginetest.Connect(t, edge, natsconf.ComponentBroadcaster), "ingest.c1.engine", "{}")
		if got := statusState(t, edge).Msgs; got != 1 {
			t.Errorf("%d statuses are stored", got)
		}
		if err := edge.Health(); err != nil {
			t.Error(err)
		}
		if _, err := edge.Stats(); err != nil {
			t.Error(err)
		}
		if _, err := os.Stat(filepath.Join(options[3].StoreDir, "jetstream")); !os.IsNotExist(err) {
			t.Errorf("the edge has a stream directory: %v", err)
		}
	})

	t.Run("node with different keys cannot join", func(t *testing.T) {
		foreign := options[3]
		foreign.Config = []byte(strings.Replace(string(foreign.Config), "server_name: n3", "server_name: n4", 1))
		var err error
		if foreign.Keys, err = keys.Load(t.TempDir()); err != nil {
			t.Fatal(err)
		}
		enginetest.Stop(t, edge) // frees the address for the new node
		e, done := startAsync(t, foreign)
		wantWaitingFor(t, e, "rejects this node's keys")
		enginetest.Stop(t, e)
		if err := <-done; err == nil {
			t.Error("Start succeeded, want an error")
		}
	})

	t.Run("node with a duplicate name cannot join", func(t *testing.T) {
		duplicate := options[3]
		duplicate.Config = []byte(strings.Replace(string(duplicate.Config), "server_name: n3", "server_name: n1", 1))
		e, done := startAsync(t, duplicate)
		wantWaitingFor(t, e, `it is also named "n1"`)
		enginetest.Stop(t, e)
		<-done
	})

	// A restarted node must outlive its subtest, because the later ones need all three.
	parent := t
	start := func(t *testing.T, opts engine.Options) *engine.Engine {
		t.Helper()
		e, done := startAsync(parent, opts)
		select {
		case err := <-done:
			testkit.Must(t, err)
		case <-time.After(time.Minute):
			t.Fatalf("still waiting for %s", e.Waits())
		}
		return e
	}

	t.Run("node starts after losing in-memory consumers", func(t *testing.T) {
		js, err := jetstream.New(enginetest.Connect(t, n0, natsconf.ComponentConsumers), jetstream.WithDefaultTimeout(testkit.WaitLimit))
		if err != nil {
			t.Fatal(err)
		}
		for on, tries := "", 0; on != "n2"; tries++ {
			c, err := js.CreateConsumer(t.Context(), engine.StreamStatus, jetstream.ConsumerConfig{Replicas: 1, MemoryStorage: true, InactiveThreshold: time.Hour})
			if err != nil || tries == 100 {
				t.Fatalf("%d consumers, none on n2: %v", tries, err)
			}
			on = c.CachedInfo().Cluster.Leader
		}
		enginetest.Stop(t, n2)
		n2 = start(t, options[2])
	})

	t.Run("node with an empty data directory catches up during Start", func(t *testing.T) {
		fill(t, n0, 500, "c2.engine", "c2.tool")
		enginetest.Stop(t, n2)
		if err := os.RemoveAll(options[2].StoreDir); err != nil {
			t.Fatal(err)
		}
		n2 = start(t, options[2])
		s, err := n2.Stats()
		if err != nil {
			t.Fatal(err)
		}
		for _, stream := range s.Streams {
			if stream.Name == engine.StreamStatus && stream.Messages == 1001 {
				return
			}
		}
		t.Errorf("it has %+v", s.Streams)
	})

	t.Run("under-replicated stream is scaled up", func(t *testing.T) {
		js, err := jetstream.New(enginetest.Connect(t, n0, natsconf.ComponentStreams), jetstream.WithDefaultTimeout(testkit.WaitLimit))
		if err != nil {
			t.Fatal(err)
		}
		config := statusStream(t, n0).CachedInfo().Config
		config.Replicas = 1
		if _, err := js.UpdateStream(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		enginetest.Stop(t, n1)
		n1 = start(t, options[1])
		stream := statusStream(t, n1)
		if !testkit.Poll(func() bool { return replicaCount(t, stream) == 3 }) {
			t.Fatalf("got %d replicas, want 3", replicaCount(t, stream))
		}
	})

	t.Run("lone node waits until canceled", func(t *testing.T) {
		enginetest.Stop(t, n1)
		enginetest.Stop(t, n2)
		enginetest.Stop(t, n0)
		ctx, stop := context.WithCancel(t.Context())
		e, err := engine.New(options[0])
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		go func() { done <- e.Start(ctx) }() // exits when ctx is canceled
		wantWaitingFor(t, e, "1 of 3 reachable, 2 needed")
		if waitingFor := e.Waits(); strings.Contains(waitingFor, "first start") {
			t.Errorf("a former member reports a first start: %s", waitingFor)
		}
		stop()
		if err := <-done; err == nil {
			t.Error("Start succeeded, want an error")
		}
	})
}

// Two servers with a copied nats.conf would count as one node. Both would be ready, and the
// third would rely on a majority that does not exist.
func TestStartWaitsWhileNodeNameIsInUse(t *testing.T) {
	t.Parallel()
	engines, options := enginetest.StartCluster(t)
	enginetest.Stop(t, engines[2])
	duplicate := options[2]
	testkit.Must(t, os.Remove(filepath.Join(duplicate.StoreDir, datadir.StoreFile))) // with the marker, Start would fail immediately
	duplicate.Config = bytes.Replace(duplicate.Config, []byte("server_name: n2"), []byte("server_name: n1"), 1)
	e, started := startAsync(t, duplicate)
	wantWaitingFor(t, e, `it is also named "n1"`)
	enginetest.Stop(t, engines[1])
	if err := <-started; err != nil {
		t.Fatal(err)
	}
}
