package edge_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/status"
)

func TestHistoryBefore(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	r.ingest(t, "c1", "tool", `{"text":"x"}`)
	r.fill(t, 9, `{"text":"x"}`)
	for _, c := range []struct {
		body        string
		want        []uint64
		nextAfter   uint64
		older, more string
	}{
		{`{"last":2}`, []uint64{9, 10}, 10, "true", ""},
		{`{"last":2,"before":9}`, []uint64{7, 8}, 8, "true", ""},
		{`{"last":2,"before":3}`, []uint64{1, 2}, 2, "", ""},
		{`{"last":2,"before":4,"categories":["engine"]}`, []uint64{2, 3}, 3, "", ""},
		{`{"last":2,"before":1}`, nil, 0, "", ""},
		{`{"last":2,"before":999}`, []uint64{9, 10}, 10, "true", ""},
		{`{"last":2,"before":9,"after":6}`, []uint64{7, 8}, 8, "", ""},
		{`{"last":2,"before":4,"after":6}`, nil, 6, "", ""},
		{`{"before":3}`, []uint64{1, 2}, 2, "", ""},
		{`{"last":4,"before":9,"limit":2}`, []uint64{5, 6}, 6, "true", "true"},
		{`{"after":6,"before":9,"limit":2}`, []uint64{7, 8}, 8, "", ""}, // continues the one above
	} {
		got := fetchHistory(t, r.gateway, aliceHistorySubject, c.body)
		end := got.last.Header
		if got.err != nil || !slices.Equal(got.sequences(), c.want) {
			t.Fatalf("%s: got %v, %v; want %v", c.body, got.sequences(), got.err, c.want)
		}
		if end.Get(status.HeaderOlder) != c.older || end.Get(status.HeaderMore) != c.more || headerUint(got.last, status.HeaderNextAfter) != c.nextAfter {
			t.Errorf("%s: ends with %v", c.body, end)
		}
		if len(c.want) > 0 && got.statuses[0].Header.Get(status.HeaderOlder) != c.older {
			t.Errorf("%s: begins with %v", c.body, got.statuses[0].Header)
		}
	}
	for body, want := range map[string]*status.Error{
		`{"before":0}`:                            status.ErrBadRequest,
		`{"before":-1}`:                           status.ErrBadRequest,
		`{"before":"5"}`:                          status.ErrBadRequest,
		`{"before":5,"epoch":"another"}`:          status.ErrAheadOfStream,
		`{"before":5,"last":2,"epoch":"another"}`: status.ErrAheadOfStream,
	} {
		if got := fetchHistory(t, r.gateway, aliceHistorySubject, body).err; got == nil || got.ErrCode != want.ErrCode {
			t.Errorf("%s: refused with %v, want %v", body, got, want)
		}
	}
}

func TestOlderPageContinuesAfterByteLimit(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{opts: edge.Options{History: edge.HistoryOptions{MaxBytes: 1000}}})
	r.fill(t, 40, `{"text":"x"}`)
	page := r.readPage(t, "", `"before":31,`, 20)
	if len(page.sequences) != 20 || page.sequences[0] != 11 || !page.hasOlder || page.replies < 2 {
		t.Errorf("got %+v", page)
	}
}

// A page clears itself on Status-Deleted, so it must not get one for statuses that it never had.
func TestOlderPageReportsOnlyDeletionOfHeldStatuses(t *testing.T) {
	t.Parallel()
	var deletedUpTo atomic.Uint64
	r := newFixture(t, fixtureOptions{lastDeletion: func(status.ConversationID) (uint64, time.Time) { return deletedUpTo.Load(), time.Now() }})
	deletedUpTo.Store(r.fill(t, 5, `{"text":"x"}`))
	r.fill(t, 5, `{"text":"x"}`)
	for before, want := range map[int]uint64{4: 5, 5: 5, 6: 0, 9: 0} {
		got := fetchHistory(t, r.gateway, aliceHistorySubject, fmt.Sprintf(`{"before":%d,"last":2,"epoch":%q}`, before, r.epoch(t)))
		if headerUint(got.last, status.HeaderDeleted) != want {
			t.Errorf("before %d: ends with %v", before, got.last.Header)
		}
	}
}
