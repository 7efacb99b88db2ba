//go:build integration

package edge_test

import (
	"fmt"
	"slices"
	"testing"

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
