//go:build stress

package e2e

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// nats.go retries "no responders" for half a second, and waits 5 s for a reply. The test therefore
// needs the machine to itself.
func TestStressRestartsFailNoPublishOfNatsGo(t *testing.T) {
	n := &clusterNode{Name: "the node", statuswire: &statuswire{DataDir: t.TempDir()}}
	n.flags = []string{"--http", freeAddress(t), "--nats-listen", freeAddress(t)}
	n.restart(t)
	n.run(t, "conversation", "create", "c1", "--owner", "alice")
	js, err := jetstream.New(connectAs(t, n.statuswire, "service", nats.MaxReconnects(nats.DefaultMaxReconnect)))
	testkit.Must(t, err)

	var acknowledged [8]atomic.Int64
	var publishers sync.WaitGroup
	defer publishers.Wait()
	running, stop := context.WithCancel(t.Context())
	defer stop()
	for i := range acknowledged {
		publishers.Go(func() {
			for running.Err() == nil {
				if _, err := js.Publish(context.Background(), "status.c1.progress", []byte(`{"text":"Working"}`)); err != nil {
					t.Errorf("publish: %v", err)
				} else {
					acknowledged[i].Add(1)
				}
			}
		})
	}
	awaitPublishers := func() {
		for i := range acknowledged {
			before := acknowledged[i].Load()
			testkit.Eventually(t, "every goroutine publishes", func() bool { return acknowledged[i].Load() > before })
		}
	}
	for range 5 {
		awaitPublishers()
		testkit.Must(t, n.Stop())
		n.restart(t)
	}
	awaitPublishers()
}
