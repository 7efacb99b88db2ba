//go:build integration

package engine_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// A snapshot compacts the Raft log, which deadlocks nats-server if only a part of the tombstones fits.
func TestJetStreamTakesNoSnapshotWhenItStopsOnFullDisk(t *testing.T) {
	t.Parallel()
	const statuses = 20
	engines, _ := enginetest.StartCluster(t)
	fill(t, engines[0], statuses, "c1.engine")
	for i, isFull := range []bool{true, false} {
		e := engines[i]
		testkit.Eventually(t, "the node has the statuses", func() bool { return e.LocalState("STATUS").Msgs == statuses })
		snapshots := func() []string {
			names, err := filepath.Glob(filepath.Join(e.StoreDir(), "jetstream", "*", "_js_", "S-*", "snapshots", "*"))
			testkit.Must(t, err)
			return names
		}
		before := snapshots()
		e.PretendFullDisk(isFull)
		testkit.Must(t, e.Server().ShutdownJetStream()) // as nats-server does after a failed write
		if after := snapshots(); slices.Equal(before, after) != isFull {
			t.Errorf("disk full: %v; snapshots before: %q; after: %q", isFull, before, after)
		}
	}
}
