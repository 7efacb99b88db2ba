//go:build integration

package edge_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestHistoryEndsOnFlowTimeoutOrMaxAge(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name         string
		opts         edge.HistoryOptions
		signalsReady bool // the client reads, but slowly
	}{
		{"flow timeout", edge.HistoryOptions{FlowTimeout: 50 * time.Millisecond}, false},
		// The first batch must be read within MaxAge, also on a busy machine.
		{"too old", edge.HistoryOptions{MaxAge: 3 * time.Second}, false},
		{"too old with a slow client", edge.HistoryOptions{MaxAge: 3 * time.Second}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r := newFixture(t, fixtureOptions{opts: edge.Options{History: c.opts}})
			r.fill(t, 10_000, `{"text":"x"}`)
			a := startHistory(t, r.gateway, aliceHistorySubject, `{"limit":10000}`)
			got := 0
			for {
				m := a.next(t, testkit.WaitLimit)
				if m == nil {
					t.Fatal("reply did not end")
				}
				if m.Header.Get(status.HeaderSubject) == "" {
					if m.Header.Get(status.HeaderMore) != "true" || headerUint(m, status.HeaderNextAfter) != uint64(got) || headerUint(m, status.HeaderCount) != uint64(got) {
						t.Errorf("after %d statuses: %v %s", got, m.Header, m.Data)
					}
					break
				}
				got++
				if m.Reply != "" && c.signalsReady {
					time.AfterFunc(200*time.Millisecond, func() { r.gateway.Publish(m.Reply, nil) })
				}
			}
			if got == 0 || got >= 10_000 {
				t.Errorf("got %d statuses, want a partial reply", got)
			}
			if more := fetchHistory(t, r.gateway, aliceHistorySubject, fmt.Sprintf(`{"after":%d,"limit":1}`, got)); more.err != nil {
				t.Errorf("next request: %v", more.err)
			}
		})
	}
}

func TestHistoryConcurrencyLimits(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{opts: edge.Options{History: edge.HistoryOptions{PerUser: 2, AtOnce: 3, Waiting: 1}}})
	r.fill(t, 300, `{"text":"x"}`)
	var waiting []historyClient
	var flows []string
	var first []int
	startPaused := func(subject string) {
		t.Helper()
		a := startHistory(t, r.gateway, subject, "")
		statuses, flow := a.readBatch(t)
		waiting, flows, first = append(waiting, a), append(flows, flow), append(first, len(statuses))
	}
	startPaused(aliceHistorySubject)
	startPaused(aliceHistorySubject)
	got := fetchHistory(t, r.gateway, aliceHistorySubject, "")
	if !errors.Is(got.err, status.ErrTooManyReplays) || !got.err.Retryable() || !strings.Contains(got.err.Description, "wait for one to finish") {
		t.Errorf("alice's third: %+v", got.err)
	}
	startPaused("edge.c1.history.bob.statuswire")
	startPaused("edge.c1.history.bob.statuswire") // starts once another request releases its slot
	if got := fetchHistory(t, r.operator, "edge.c1.history", ""); !errors.Is(got.err, status.ErrOverloaded) {
		t.Errorf("fifth request overall: %+v", got.err)
	}
	// Other requests are not delayed.
	for range 50 {
		if _, refusal, _ := mustRequest(t, r.operator, "edge.c1.join"); refusal != nil {
			t.Fatal(refusal)
		}
	}
	for i, a := range waiting {
		a.signalReady(t, flows[i])
		if rest := a.readRest(t); rest.err != nil || first[i]+len(rest.statuses) != 300 {
			t.Errorf("paused request: %d statuses, %v", len(rest.statuses), rest.err)
		}
	}
}
