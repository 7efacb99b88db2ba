//go:build integration

package kv_test

import (
	"context"
	"fmt"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// startCluster starts three plain servers with the bucket replicated on all of them.
func startCluster(t *testing.T) []*server.Server {
	t.Helper()
	var servers []*server.Server
	var seed *url.URL
	for i := range 3 {
		o := &server.Options{
			ServerName: fmt.Sprintf("n%d", i), Host: "127.0.0.1", Port: server.RANDOM_PORT,
			JetStream: true, StoreDir: t.TempDir(), NoLog: true, NoSigs: true, ProxyProtocol: true,
			Cluster: server.ClusterOpts{Name: "test", Host: "127.0.0.1", Port: server.RANDOM_PORT},
		}
		if seed != nil {
			o.Routes = []*url.URL{seed}
		} else {
			// The first server needs a route to start in cluster mode.
			o.Routes = []*url.URL{{Scheme: "nats-route", Host: "127.0.0.1:1"}}
		}
		s, err := server.NewServer(o)
		if err != nil {
			t.Fatal(err)
		}
		s.Start()
		t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
		testkit.Eventually(t, "routes are open", func() bool { return s.ClusterAddr() != nil })
		if seed == nil {
			seed = &url.URL{Scheme: "nats-route", Host: s.ClusterAddr().String()}
		}
		servers = append(servers, s)
	}
	testkit.Eventually(t, "the cluster has a leader", func() bool {
		return servers[0].JetStreamIsLeader() || servers[1].JetStreamIsLeader() || servers[2].JetStreamIsLeader()
	})
	makeBucket(t, servers[0], 3)
	return servers
}

// makeBucket creates the bucket with the given number of replicas.
func makeBucket(t *testing.T, s *server.Server, replicas int) {
	t.Helper()
	js, err := jetstream.New(inProcess(t, s))
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the bucket is created", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err := js.CreateOrUpdateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "directory", Replicas: replicas})
		return err == nil
	})
}

func inProcess(t *testing.T, s *server.Server) *nats.Conn {
	t.Helper()
	nc, err := nats.Connect("", nats.InProcessServer(s), nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

func TestClusterSurvivesLossOfAnyNode(t *testing.T) {
	if testing.Short() {
		t.Skip("three servers")
	}
	for stopped := range 3 {
		t.Run(fmt.Sprintf("node %d", stopped), func(t *testing.T) {
			servers := startCluster(t)
			var nodes []*kv.Directory
			for _, s := range servers {
				d := kv.New(inProcess(t, s), kv.Options{Peers: noPeerNotifications})
				if err := d.Start(t.Context()); err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() {
					if err := d.Stop(context.Background()); err != nil {
						t.Error(err)
					}
				})
				nodes = append(nodes, d)
			}
			checkReadAfterWrite(t, nodes)
			create(t, nodes[0], "c1")
			addMembersConcurrently(t, nodes, "c1", 10)

			if err := nodes[stopped].Stop(t.Context()); err != nil {
				t.Fatal(err)
			}
			servers[stopped].Shutdown()
			servers[stopped].WaitForShutdown()
			remaining := append(nodes[:stopped:stopped], nodes[stopped+1:]...)
			begin := time.Now()
			if err := remaining[0].Create(t.Context(), directory.Conversation{ID: "c2", Owner: "alice"}); err != nil {
				t.Fatal(err)
			}
			t.Logf("the first write took %v", time.Since(begin))
			testkit.Eventually(t, "the other node sees it", func() bool { return hasConversation(remaining[1], "c2") })
			t.Logf("the other node saw it after %v", time.Since(begin))
			addMembersConcurrently(t, remaining, "c2", 10)
			for _, d := range remaining {
				testkit.Eventually(t, "it is ready", func() bool { return d.Ready() == nil })
			}
		})
	}
}

// A client of the native WebSocket listener keeps this list for as long as it is connected.
func TestOfUserIncludesAnnouncedConversationThatWatchLacks(t *testing.T) {
	s := startCluster(t)[0]
	open := func(peers kvcache.PeerNotifier) *kv.Directory {
		d := kv.New(inProcess(t, s), kv.Options{Peers: peers})
		testkit.Must(t, d.Start(t.Context()))
		t.Cleanup(func() { testkit.Must(t, d.Stop(context.Background())) })
		return d
	}
	var announce kvcache.WriteFunc
	lagging := open(func(onPeerWrite kvcache.WriteFunc) kvcache.WriteFunc {
		announce = onPeerWrite
		return noPeerNotifications(nil)
	})
	pauseWatches(t, s)
	writer := open(func(kvcache.WriteFunc) kvcache.WriteFunc { return announce })
	testkit.Must(t, writer.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "alice"}))

	if got, err := lagging.OfUser(t.Context(), "alice", 10); err != nil || len(got) != 1 || got[0] != "c1" {
		t.Errorf("got %q, %v", got, err)
	}
}

// pauseWatches pauses the consumers of the existing watches.
func pauseWatches(t *testing.T, s *server.Server) {
	t.Helper()
	js, err := jetstream.New(inProcess(t, s))
	testkit.Must(t, err)
	stream, err := js.Stream(t.Context(), "KV_directory")
	testkit.Must(t, err)
	names := stream.ConsumerNames(t.Context())
	for name := range names.Name() {
		_, err := stream.PauseConsumer(t.Context(), name, time.Now().Add(time.Hour))
		testkit.Must(t, err)
	}
	testkit.Must(t, names.Err())
}

// noPeerNotifications simulates peers that never announce their writes.
func noPeerNotifications(kvcache.WriteFunc) kvcache.WriteFunc { return func(string, uint64) {} }

// checkReadAfterWrite writes on one node and checks that another node sees the write
// immediately.
func checkReadAfterWrite(t *testing.T, nodes []*kv.Directory) {
	t.Helper()
	for i := range 300 {
		id, first, second := status.ConversationID(fmt.Sprint("at-once-", i)), nodes[i%len(nodes)], nodes[(i+1)%len(nodes)]
		create(t, first, id)
		if _, err := second.AddMember(t.Context(), id, "bob"); err != nil {
			t.Fatal(err)
		}
		if ok, err := first.Admits(t.Context(), id, "bob"); !ok || err != nil {
			t.Fatalf("bob is not admitted to %s: %v", id, err)
		}
		if i%10 != 0 {
			continue
		}
		if _, err := second.AddCategory(t.Context(), id, "late"); err != nil {
			t.Fatal(err)
		}
		if !first.FindCategory(t.Context(), id, "late") || !first.KnowsCategory(id, "late") || first.FindCategory(t.Context(), id, "never") {
			t.Fatalf("%s lacks the category that was just added, or has another one", id)
		}
	}
}

// addMembersConcurrently adds n members on every node concurrently and waits until all nodes
// see all of them.
func addMembersConcurrently(t *testing.T, nodes []*kv.Directory, id status.ConversationID, n int) {
	t.Helper()
	var writers sync.WaitGroup
	for node, d := range nodes {
		for i := range n {
			writers.Go(func() {
				_, err := d.AddMember(t.Context(), id, status.UserID(fmt.Sprintf("u%d-%d", node, i)))
				if err != nil {
					t.Error(err)
				}
			})
		}
	}
	writers.Wait()
	for _, d := range nodes {
		testkit.Eventually(t, "all members are seen", func() bool {
			c, _ := d.Conversation(t.Context(), id)
			return len(c.Members) == n*len(nodes)
		})
	}
}
