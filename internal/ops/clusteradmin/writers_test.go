package clusteradmin_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestBucketWritesAreAnnouncedToOtherNodes(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	_, p1 := join(t, e, &fakeNode{node: "n1"})
	_, p2 := join(t, e, &fakeNode{node: "n2"})
	received := make(chan uint64, 10)
	clusteradmin.PeerWriters(p2, "keys")(func(string, uint64) { t.Error("received a write for another bucket") })
	clusteradmin.PeerWriters(p2, "directory")(func(key string, revision uint64) {
		if key != "c1" {
			t.Errorf("got of %q", key)
		}
		received <- revision
	})
	clusteradmin.PeerWriters(p1, "directory")(func(string, uint64) { t.Error("the writer received its own notice") })("c1", 7)
	select {
	case revision := <-received:
		if revision != 7 {
			t.Errorf("revision %d", revision)
		}
	case <-time.After(testkit.WaitLimit):
		t.Error("no notice was received")
	}
	alone, err := peers.New(nil, peers.Node{Name: "n1"}, peers.Options{})
	if err != nil || clusteradmin.PeerWriters(alone, "directory") != nil {
		t.Errorf("a standalone server has peer writers, %v", err)
	}
}
