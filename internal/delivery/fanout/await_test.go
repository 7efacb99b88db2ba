package fanout_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// What is missing is read from the stream, where it may have been stored when somebody had
// lost access already: so that waits as well.
func TestNothingIsHandedOverBeforeItIsKnownWhoMayHaveIt(t *testing.T) {
	t.Parallel()
	var asked atomic.Int32
	known := make(chan struct{})
	r := newRig(t, fanout.Options{Await: func(ctx context.Context) error {
		asked.Add(1)
		select {
		case <-known:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}})
	live, back := newCollector(), newCollector()
	r.store("c1", "engine", "before")
	r.subscribe("status.c1.engine", "", live)
	r.subscribeAfter("status.c1.*", back, streampos.Position{})
	r.store("c1", "engine", "after")
	testkit.Eventually(t, "both ways wait", func() bool { return asked.Load() >= 2 })
	if len(live.has())+len(back.has()) != 0 {
		t.Errorf("live came %v, and of what was missed %v", live.has(), back.has())
	}
	close(known)
	live.waitFor(t, 1)
	back.waitFor(t, 2)
}
