//go:build integration

package engine_test

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// A restore can be sent through any node, so the one that stores the snapshot may be inspecting the
// stream meanwhile. The race is inside nats-server, and shows only with the race detector.
func TestInspectionDoesNotRaceWithRestore(t *testing.T) {
	t.Parallel()
	const statuses, restores = 5, 5
	engines, _ := enginetest.StartCluster(t)
	fill(t, engines[0], statuses, "c1.engine")
	nc := enginetest.Connect(t, engines[0], natsconf.ComponentBackup)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	info, err := snapshot.StreamInfo(t.Context(), nc, engine.StreamStatus)
	testkit.Must(t, err)
	var saved bytes.Buffer
	state, err := snapshot.Take(t.Context(), nc, engine.StreamStatus, &saved)
	testkit.Must(t, err)

	var inspectors sync.WaitGroup
	defer inspectors.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for _, e := range engines {
		inspectors.Go(func() {
			for pause.For(ctx.Done(), time.Millisecond) {
				if faults := e.Inspect(); len(faults) > 0 {
					t.Errorf("faults during a restore: %v", faults)
					return
				}
			}
		})
	}
	for range restores {
		testkit.Must(t, js.DeleteStream(ctx, engine.StreamStatus))
		testkit.Must(t, snapshot.Put(ctx, nc, info.Config, state, bytes.NewReader(saved.Bytes())))
		testkit.Eventually(t, "the statuses are back", func() bool {
			restored, err := snapshot.StreamInfo(ctx, nc, engine.StreamStatus)
			return err == nil && restored.State.Msgs == statuses
		})
	}
}
