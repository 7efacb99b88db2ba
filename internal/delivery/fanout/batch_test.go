//go:build integration

package fanout_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestQueuedMessagesAreDeliveredInBatches(t *testing.T) {
	t.Parallel()
	const waiting = 20
	for _, c := range []struct {
		name     string
		text     string
		maxBatch int // messages per batch
	}{
		{"small messages in one batch", "x", waiting},
		{"large messages in small batches", strings.Repeat("x", 6<<10), 2},
		{"oversized messages one at a time", strings.Repeat("x", 20<<10), 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newFixture(t, fanout.Options{Shards: 1})
			batches, plain := newBatchCollector(), newCollector()
			if _, err := r.fanout.Subscribe(t.Context(), "status.c1.engine", "", "1", batches); err != nil {
				t.Fatal(err)
			}
			r.subscribe("status.c1.engine", "", plain)
			r.store("c1", "engine", "first")
			<-batches.blocked
			before := r.live.Stats().InMsgs
			for range waiting {
				r.store("c1", "engine", c.text)
			}
			deadline := time.Now().Add(10 * time.Second)
			for r.live.Stats().InMsgs < before+waiting {
				if time.Now().After(deadline) {
					t.Fatal("timed out waiting for the messages")
				}
				time.Sleep(time.Millisecond)
			}
			if err := r.live.FlushTimeout(testkit.WaitLimit); err != nil { // all messages have been queued
				t.Fatal(err)
			}
			close(batches.release)
			for _, got := range [][]uint64{batches.waitFor(t, waiting+1), plain.waitFor(t, waiting+1)} {
				if len(got) != waiting+1 || !slices.IsSorted(got) {
					t.Fatalf("got %v", got)
				}
			}
			total := 0
			for _, n := range batches.batchSizes {
				if n > c.maxBatch {
					t.Errorf("got a batch of %d", n)
				}
				total += n
			}
			if c.maxBatch > 1 && total != waiting {
				t.Errorf("got %d messages in batches of %v", total, batches.batchSizes)
			}
			testkit.Eventually(t, "the count", func() bool { return r.fanout.Stats().Delivered == 2*(waiting+1) })
		})
	}
}

// positionRecorder records the position of each message in a batch.
type positionRecorder struct {
	*batchCollector
	positions map[uint64]streampos.Position // written only by the single shard
}

func (p *positionRecorder) DeliverBatch(batch *fanout.Batch, s *fanout.Subscription) {
	for _, m := range batch.Messages {
		p.positions[m.Sequence] = m.Place()
	}
	p.batchCollector.DeliverBatch(batch, s)
}

// A client that disconnects in the middle of a batch resumes from the id of its last event. It
// must not get earlier messages of that batch again.
func TestPositionInBatchCoversEarlierMessages(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Shards: 1})
	to := &positionRecorder{newBatchCollector(), map[uint64]streampos.Position{}}
	if _, err := r.fanout.Subscribe(t.Context(), "status.c1.*", "", "1", to); err != nil {
		t.Fatal(err)
	}
	r.store("c1", "engine", "first")
	<-to.blocked
	before := r.live.Stats().InMsgs
	categories := []string{"engine", "tool", "info"}
	for _, category := range categories {
		r.store("c1", category, "x")
	}
	testkit.Eventually(t, "the messages are queued", func() bool { return r.live.Stats().InMsgs >= before+3 })
	if err := r.live.FlushTimeout(testkit.WaitLimit); err != nil { // all messages have been queued
		t.Fatal(err)
	}
	close(to.release)
	got := to.waitFor(t, 4)
	if len(to.positions) != 3 {
		t.Fatalf("got %d messages in a batch, want 3", len(to.positions))
	}
	for i, seq := range got[1:] {
		for j, category := range categories[:i+1] {
			if at := to.positions[seq]; max(at.After, at.Seen["status.c1."+category]) < got[1+j] {
				t.Errorf("message %d has position %+v, which does not cover %d", seq, at, got[1+j])
			}
		}
	}
}
