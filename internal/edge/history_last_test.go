//go:build integration

package edge_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/status"
)

func TestHistoryReturnsLastNStatuses(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	end := r.fill(t, 1300, `{"text":"x"}`)
	for _, c := range []struct {
		body         string
		first, count uint64
		more         string
	}{
		{`{"last":100}`, end - 99, 100, ""},
		{`{"last":1200}`, end - 1199, 1200, ""}, // more than the default limit
		{`{"last":5000,"max_age_ms":9000000000000000000}`, 1, 1300, ""},
		{`{"last":100,"limit":10}`, end - 99, 10, "true"},
		{fmt.Sprintf(`{"last":100,"after":%d}`, end-3), end - 2, 3, ""},
	} {
		got := fetchHistory(t, r.gateway, aliceHistorySubject, c.body)
		if s := got.sequences(); got.err != nil || uint64(len(s)) != c.count || s[0] != c.first {
			t.Fatalf("%s: got %v, %v; want %d from %d", c.body, s, got.err, c.count, c.first)
		}
		if more, next := got.last.Header.Get(status.HeaderMore), headerUint(got.last, status.HeaderNextAfter); more != c.more || next != c.first+c.count-1 {
			t.Errorf("%s: ends with %v", c.body, got.last.Header)
		}
	}
	for body, want := range map[string]*status.Error{
		`{"last":0}`:                   status.ErrBadRequest,
		`{"last":"5"}`:                 status.ErrBadRequest,
		`{"max_age_ms":0}`:             status.ErrBadRequest,
		`{"last":5,"epoch":"another"}`: status.ErrAheadOfStream,
		`{"last":5,"after":99999}`:     status.ErrAheadOfStream,
	} {
		if got := fetchHistory(t, r.gateway, aliceHistorySubject, body).err; got == nil || got.ErrCode != want.ErrCode {
			t.Errorf("%s: refused with %v, want %v", body, got, want)
		}
	}
	// No sleep is needed: the statuses soon become older than a millisecond.
	for tries := 0; len(fetchHistory(t, r.gateway, aliceHistorySubject, `{"max_age_ms":1,"limit":1}`).statuses) > 0; tries++ {
		if tries == 1000 {
			t.Fatal("max_age_ms did not exclude any status")
		}
	}
}

func TestHistoryLeavesOutDeltas(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	plain := r.fill(t, 3, `{"text":"append","run":"r"}`)
	end := r.fill(t, 1300, `{"text":"x","run":"r","append":"answer"}`)
	for body, want := range map[string][]uint64{
		`{"deltas":false}`:          {plain - 2, plain - 1, plain},
		`{"deltas":false,"last":2}`: {plain - 1, plain},
		`{"deltas":true,"last":2}`:  {end - 1, end},
	} {
		if got := fetchHistory(t, r.gateway, aliceHistorySubject, body); got.err != nil || !slices.Equal(got.sequences(), want) {
			t.Errorf("%s: got %v, %v; want %v", body, got.sequences(), got.err, want)
		}
	}
	if got := fetchHistory(t, r.gateway, aliceHistorySubject, `{"deltas":"no"}`).err; got == nil || got.ErrCode != status.ErrBadRequest.ErrCode {
		t.Errorf("a string is refused with %v", got)
	}
}
