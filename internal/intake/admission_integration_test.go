//go:build integration

package intake_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/status"
)

func TestFullBacklogRejectsPublishersThatCanRetry(t *testing.T) {
	t.Parallel()
	c := newCongestion(t, intake.Options{MaxPendingBytes: 128 << 10})
	replies := c.inbox(t)
	c.publish(t, 1000, replies.Subject)
	wantRefusal(t, replies, status.ErrOverloaded)
	if s := c.intake.Stats(); s.Dropped > 0 || s.Overloaded == 0 || !strings.Contains(c.log.String(), "busiest_conversation=c1") {
		t.Errorf("%+v, log:\n%s", s, c.log)
	}
}

func TestLargeLocalBurstWaitsForDelivery(t *testing.T) {
	t.Parallel()
	c := newCongestion(t, intake.Options{})
	store := func(n int) (int, *status.Error) {
		acks, refusal := storeBurst(t, c.intake, "c2", n)
		return len(acks), refusal
	}
	if n, refusal := store(1); n != 1 {
		t.Errorf("a single status: %v", refusal)
	}
	if n, refusal := store(500); n != 0 || refusal == nil || !refusal.Is(status.ErrOverloaded) {
		t.Errorf("while delivery is behind: stored %d, %v", n, refusal)
	}
	c.undelivered.Store(0)
	if n, refusal := store(500); n != 500 {
		t.Errorf("afterwards: stored %d, %v", n, refusal)
	}
}
