//go:build e2e

package e2e

import (
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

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
