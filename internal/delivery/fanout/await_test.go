package fanout_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Replayed statuses must wait like live ones, because they may have been stored after a user
// lost access.
func TestDeliveryWaitsForAccessData(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	accessReady := make(chan struct{})
	r := newFixture(t, fanout.Options{Await: func(ctx context.Context) error {
		calls.Add(1)
		select {
		case <-accessReady:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}})
	live, resumed := newCollector(), newCollector()
	r.store("c1", "engine", "before")
	r.subscribe("status.c1.engine", "", live)
	r.subscribeAfter("status.c1.*", resumed, streampos.Position{})
	r.store("c1", "engine", "after")
	testkit.Eventually(t, "live delivery and replay are both waiting", func() bool { return calls.Load() >= 2 })
	if len(live.sequences())+len(resumed.sequences()) != 0 {
		t.Errorf("delivered too early: live %v, replayed %v", live.sequences(), resumed.sequences())
	}
	close(accessReady)
	live.waitFor(t, 1)
	resumed.waitFor(t, 2)
}
