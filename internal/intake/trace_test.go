package intake_test

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// sampleAll is a tracer, and its only span.
type sampleAll struct{}

func (s sampleAll) Validate(span.Parent) span.Span { return s }
func (s sampleAll) Store(span.Parent) span.Span    { return s }
func (sampleAll) End(span.Outcome)                 {}
func (sampleAll) Traceparent() string {
	return "00-11111111111111111111111111111111-2222222222222222-01"
}

// recordingRuns takes every status.
type recordingRuns struct {
	greedyRuns
	taken chan *nats.Msg
}

func (r recordingRuns) NewBatch(ingest.Order) ingest.RunBatch {
	return submitFunc(func(valid *ingest.Status) ingest.Verdict {
		r.taken <- valid.Msg()
		return ingest.Taken
	})
}

// With a reply subject, the run would assume that its worker learns of a rejection.
func TestSampledDeltaGetsNoReplySubject(t *testing.T) {
	t.Parallel()
	runs := recordingRuns{taken: make(chan *nats.Msg, 1)}
	h := newFixtureWithDeps(t, intake.Deps{Runs: runs}, intake.Options{Tracer: sampleAll{}})
	testkit.Must(t, h.service(t).Publish("status.c1.engine", []byte(`{"run":"r","append":"a","text":"x"}`)))
	testkit.Eventually(t, "the run has the delta", func() bool { return len(runs.taken) == 1 })
	if m := <-runs.taken; m.Reply != "" || m.Header.Get(span.Header) == "" {
		t.Errorf("reply subject %q, header %v", m.Reply, m.Header)
	}
}
