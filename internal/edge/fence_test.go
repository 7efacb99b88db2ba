package edge_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/status"
)

// A node that was partitioned can read newly published statuses shortly before it learns which
// users have lost access.
func TestAccessIsRecheckedAfterFencing(t *testing.T) {
	t.Parallel()
	var r *fixture
	var calls atomic.Uint64
	r = newFixture(t, fixtureOptions{known: func(context.Context) (uint64, error) {
		n := calls.Add(1)
		if n == 2 { // after the access check and the read, before the recheck
			if _, err := r.directory.RemoveMember(t.Context(), "c1", "bob"); err != nil {
				t.Error(err)
			}
		}
		return min(n, 2), nil
	}})
	r.ingest(t, "c1", "engine", `{"text":"x"}`)
	for _, c := range []struct {
		user    string
		allowed bool
	}{{"bob", false}, {"alice", true}} {
		check := func(verb string, refusal *status.Error, got int) {
			if c.allowed != (refusal == nil) || c.allowed != (got == 1) || !c.allowed && !errors.Is(refusal, status.ErrNotTheirs) {
				t.Errorf("%s of %s: %d statuses, %v", verb, c.user, got, refusal)
			}
		}
		reset := func() {
			if _, err := r.directory.AddMember(t.Context(), "c1", "bob"); err != nil {
				t.Fatal(err)
			}
			calls.Store(0)
		}
		reset()
		w, refusal, _ := mustRequest(t, r.gateway, "edge.c1.join."+c.user+".statuswire")
		check("join", refusal, len(w.Snapshot.Statuses))
		reset()
		history := fetchHistory(t, r.gateway, "edge.c1.history."+c.user+".statuswire", "")
		check("history", history.err, len(history.statuses))
		reset()
		if _, refusal, _ := mustRequest(t, r.gateway, "edge.c1.presence."+c.user+".statuswire"); c.allowed != (refusal == nil) {
			t.Errorf("presence of %s: %v", c.user, refusal)
		}
	}
}

func TestFencedNodeServesOnlyOperators(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{opts: edge.Options{Timeout: 50 * time.Millisecond}, known: func(ctx context.Context) (uint64, error) {
		<-ctx.Done()
		return 0, ctx.Err()
	}})
	r.ingest(t, "c1", "engine", `{"text":"x"}`)
	for _, verb := range []string{"join", "presence", "history"} {
		if _, refusal, _ := mustRequest(t, r.gateway, "edge.c1."+verb+".alice.statuswire"); refusal == nil || !refusal.Retryable() {
			t.Errorf("%s: got %v, want a retryable error", verb, refusal)
		}
	}
	if history := fetchHistory(t, r.operator, "edge.c1.history", ""); len(history.statuses) != 1 {
		t.Errorf("operator got %d statuses, want 1: %v", len(history.statuses), history.err)
	}
}
