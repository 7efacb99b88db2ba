package clientconn_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestSubscriptionDeliversButIsNotConfirmedDuringPartition(t *testing.T) {
	r := newFixture(t)
	healed := make(chan struct{})
	r.checkpoints.UseCluster(func(ctx context.Context, after time.Time) error {
		if time.Since(after) >= 3*time.Second { // it has not noticed the partition yet
			return nil
		}
		select {
		case <-healed:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	r.addMember("alice", "c1")
	var replies atomic.Int32
	reply := func() { replies.Add(1) }
	expectReplies := func(when string, want int32) {
		t.Helper()
		if got := replies.Load(); got != want {
			t.Fatalf("%s, there are %d replies, want %d", when, got, want)
		}
	}

	unnamed := r.login("alice")
	unnamed.mustSubscribe("status.c1.*", "1")
	unnamed.Confirm(reply)
	s := r.loginNamed("alice", tabName)
	s.Confirm(reply)
	expectReplies("without a checkpoint", 2)

	s.mustSubscribe("status.c1.*", "1")
	s.Confirm(reply)
	s.Confirm(reply)
	r.store("c1", "engine", "a")
	s.expectLines("MSG 1 a")
	expectReplies("during the partition", 2)

	close(healed)
	testkit.Eventually(t, "both held replies are sent", func() bool { return replies.Load() == 4 })
	s.mustSubscribe("status.c1.tool", "2")
	s.Confirm(reply)
	expectReplies("after the partition", 5)
}
