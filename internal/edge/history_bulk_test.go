//go:build bulk

package edge_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestHistoryPaginationReturnsEachStatusOnce(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	const stored = 10_000
	var want []uint64
	for i := range stored {
		category := []string{"engine", "tool", "info"}[i%3]
		if err := r.store.Publish(status.IngestSubject("c1", status.Category(category)), []byte(`{"text":"x"}`)); err != nil {
			t.Fatal(err)
		}
		if i%10 == 0 {
			r.store.Publish(status.IngestSubject("c2", "engine"), []byte(`{"text":"x"}`))
		}
	}
	last := r.ingest(t, "c2", "tool", `{"text":"the end"}`)
	for _, limit := range []int{777, 10_000} {
		var got []uint64
		pages := 0
		for after := uint64(0); ; pages++ {
			a := fetchHistory(t, r.gateway, aliceHistorySubject, fmt.Sprintf(`{"after":%d,"limit":%d}`, after, limit))
			if a.err != nil {
				t.Fatal(a.err)
			}
			got = append(got, a.sequences()...)
			if len(a.statuses) > limit {
				t.Fatalf("%d statuses, the limit is %d", len(a.statuses), limit)
			}
			after = headerUint(a.last, status.HeaderNextAfter)
			if a.last.Header.Get(status.HeaderMore) == "" {
				if after != last {
					t.Errorf("next after is %d, want the stream's last sequence %d", after, last)
				}
				break
			}
		}
		if want == nil {
			want = slices.Clone(got)
			slices.Sort(want)
			want = slices.Compact(want)
		}
		// On a busy machine a reply may end before its limit, which adds a page.
		if len(got) != stored || !slices.Equal(got, want) || pages < (stored-1)/limit {
			t.Errorf("limit %d: %d statuses in %d further pages, %d distinct", limit, len(got), pages, len(want))
		}
	}
}

// A user with the maximum number of history requests delays each batch of another user by one
// batch per request, not by the requests' full length.
func TestHistoryBatchesAreInterleavedFairly(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	r.fill(t, 10_000, `{"text":"x"}`)
	// A single subscription preserves the order in which the edge sent the messages.
	inbox := r.gateway.NewInbox()
	all := make(chan *nats.Msg, 100_000)
	sub, err := r.gateway.ChanSubscribe(inbox+".*", all)
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Unsubscribe()
	const aliceRequests = 4
	for i := range aliceRequests {
		if err := r.gateway.PublishRequest(aliceHistorySubject, fmt.Sprintf("%s.alice%d", inbox, i), []byte(`{"limit":10000}`)); err != nil {
			t.Fatal(err)
		}
	}
	started := map[string]bool{}
	bobRequested := false
	between, maxBetween, bobStatuses, ended := 0, 0, 0, 0
	for ended < aliceRequests+1 {
		var m *nats.Msg
		select {
		case m = <-all:
		case <-time.After(testkit.WaitLimit):
			t.Fatalf("timed out; %d replies have ended", ended)
		}
		requester := m.Subject[len(inbox)+1:]
		switch {
		case m.Header.Get(status.HeaderSubject) == "":
			ended++
			if requester == "bob" && ended > 1 {
				t.Error("one of alice's replies, five times as long, ended before bob's")
			}
			continue
		case requester == "bob":
			bobStatuses++
		}
		if m.Reply == "" {
			continue
		}
		if err := r.gateway.Publish(m.Reply, nil); err != nil {
			t.Fatal(err)
		}
		if requester == "bob" {
			maxBetween = max(maxBetween, between)
			between = 0
		} else if bobRequested {
			between++
		}
		started[requester] = true
		if len(started) == aliceRequests && !bobRequested {
			bobRequested = true
			if err := r.gateway.PublishRequest("edge.c1.history.bob.statuswire", inbox+".bob", []byte(`{"limit":2000}`)); err != nil {
				t.Fatal(err)
			}
		}
	}
	// Each of alice's requests gets one batch per round. Messages in flight can add up to two
	// more rounds.
	if bobStatuses != 2000 || maxBetween > 3*aliceRequests {
		t.Errorf("bob got %d statuses, with up to %d of alice's batches between two of his", bobStatuses, maxBetween)
	}
}
