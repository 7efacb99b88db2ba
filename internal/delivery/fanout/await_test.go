package fanout_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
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

func TestNextOwnerGetsNoStatusThatWaitedSinceBeforeDeletion(t *testing.T) {
	t.Parallel()
	for _, queue := range []string{"", "group"} {
		var limit atomic.Pointer[cutoff.Cutoff]
		limit.Store(&cutoff.Cutoff{})
		isWaiting := make(chan struct{}, 1)
		accessReady := make(chan struct{})
		r := newFixture(t, fanout.Options{
			Await: func(context.Context) error {
				select {
				case isWaiting <- struct{}{}:
				default:
				}
				<-accessReady
				return nil
			},
		})
		r.fanout.UseCutoffs(func(status.ConversationID) cutoff.Cutoff { return *limit.Load() })
		page := newCollector()
		r.subscribe("status.c1.engine", queue, page)
		r.store("c1", "engine", "deleted")
		<-isWaiting
		limit.Store(&cutoff.Cutoff{Statuses: 1, Time: time.Now()})
		close(accessReady)
		r.store("c1", "engine", "new")
		page.waitFor(t, 1)
		if got := page.sequences(); !slices.Equal(got, []uint64{2}) {
			t.Errorf("queue %q: got the sequences %v, want only 2", queue, got)
		}
	}
}
