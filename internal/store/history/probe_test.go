package history_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestKnownProbeSavesRequestsAndStaysOutOfResults(t *testing.T) {
	t.Parallel()
	nc, _ := startStream(t)
	store(t, nc, "status.c1.engine", "status.other.engine")
	r := history.NewReader(nc)
	_, _, err := r.LastSequences(t.Context(), "status.empty.*")
	testkit.Must(t, err)
	r.KeepProbe()
	end := store(t, nc, "status.later.engine")
	recorder := recordRequests(t, nc)
	for subject, want := range map[string]map[string]uint64{
		"status.empty.*": {},
		"status.c1.*":    {"status.c1.engine": 1},
		"status.other.*": {"status.other.engine": 2},
	} {
		before := len(recorder.requests)
		last, upTo, err := r.LastSequences(t.Context(), subject)
		testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
		if requests := len(recorder.requests) - before; err != nil || !maps.Equal(last, want) || upTo != end || requests != 1 {
			t.Errorf("%s: %v up to %d with %d requests, %v; want %v up to %d with one", subject, last, upTo, requests, err, want, end)
		}
	}
}

func TestProbeDoesNotCountAgainstSubjectLimit(t *testing.T) {
	t.Parallel()
	const limit = 1024
	nc, _ := startStream(t)
	for i := range limit {
		testkit.Must(t, nc.Publish(fmt.Sprintf("status.c%d.engine", i), []byte("{}")))
	}
	store(t, nc, "status.other.tool")
	r := history.NewReader(nc)
	_, _, err := r.LastSequences(t.Context(), "status.empty.*")
	testkit.Must(t, err)
	r.KeepProbe()
	if last, _, err := r.LastSequences(t.Context(), "status.*.engine"); err != nil || len(last) != limit {
		t.Errorf("%d subjects, %v; want %d", len(last), err, limit)
	}
}
