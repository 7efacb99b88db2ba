//go:build e2e

//test:tier check

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The followers copy a restored stream from its leader afterwards. The backup is large, so
// that this outlasts the restore's other steps. A route's pings wait behind that data, so on a
// crowded machine the nodes would drop their routes.
//
//test:group stress
func TestRestoredDataSurvivesLossOfLeader(t *testing.T) {
	const statuses, conversations = 200_000, 25
	one := startStatuswire(t)
	service, err := jetstream.New(connectAs(t, one, "service"), jetstream.WithPublishAsyncMaxPending(500), jetstream.WithPublishAsyncTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	payload := fmt.Appendf(nil, `{"text":%q}`, strings.Repeat("x", 1000))
	for n := range conversations {
		one.run(t, "conversation", "create", fmt.Sprint("c", n), "--owner", "alice")
	}
	acks := make([]jetstream.PubAckFuture, statuses)
	for n := range acks {
		if acks[n], err = service.PublishAsync(fmt.Sprintf("status.c%d.engine", n%conversations), payload, jetstream.WithStallWait(testkit.WaitLimit)); err != nil {
			t.Fatal(err)
		}
	}
	for _, ack := range acks {
		select {
		case <-ack.Ok():
		case err := <-ack.Err():
			t.Fatal(err)
		}
	}
	file := filepath.Join(t.TempDir(), "backup")
	one.run(t, "backup", file)
	one.Kill()

	three := startClusterWithKeys(t, one.DataDir, 3)
	three.Nodes[0].run(t, "restore", file)
	leader := three.leader(t, "STATUS")
	leader.Kill()

	operator, err := jetstream.New(connectAs(t, three.others(leader)[0].statuswire, "operator"))
	if err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(testkit.WaitLimit); ; time.Sleep(50 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		stream, err := operator.Stream(ctx, "STATUS")
		cancel()
		if err == nil && !slices.Contains([]string{"", leader.Name}, stream.CachedInfo().Cluster.Leader) {
			if got := stream.CachedInfo().State.Msgs; got != statuses {
				t.Errorf("the new leader has %d statuses, want %d", got, statuses)
			}
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the stream has no leader: %v", err)
		}
	}
}

// The cluster assigns about a third of the restored streams to the crashed node at first. The wait
// for the followers' copies must end without that node, and if there is nothing to copy.
func TestRestoreThroughEdgeAfterNodeCrash(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	edge := c.joinEdge(t, "e1")
	if err := edge.waitReady(); err != nil {
		t.Fatal(err)
	}
	empty, full := filepath.Join(t.TempDir(), "empty"), filepath.Join(t.TempDir(), "full")
	edge.run(t, "backup", empty)
	edge.run(t, "conversation", "create", "later", "--owner", "alice")
	publishTexts(t, edge.statuswire, "status.later.engine", "a")
	edge.run(t, "backup", full)
	operator, err := jetstream.New(connectAs(t, edge.statuswire, "operator"), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	c.Nodes[2].Kill()
	c.Nodes = c.Nodes[:2]
	for want, file := range []string{empty, full} {
		edge.run(t, "restore", file, "--replace")
		c.leader(t, "STATUS")
		stream, err := operator.Stream(t.Context(), "STATUS")
		if err != nil {
			t.Fatal(err)
		}
		if got := stream.CachedInfo().State.Msgs; got != uint64(want) {
			t.Errorf("%s: got %d statuses, want %d", filepath.Base(file), got, want)
		}
	}
}
