package ingest_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// A status that MayNameRun misses would bypass its run.
func FuzzEveryStatusOfRunIsWanted(f *testing.F) {
	for _, payload := range []string{
		`{"text":"a"}`,
		`{"text":"a","run":"r"}`,
		`{"text":"a","\u0072un":"r"}`,
		`{"text":"a","ru\u006E":"r","append":"p"}`,
		`{"text":"a","RUN":"r","metadata":{"state":"completed"}}`,
		`{"text":"a\\","run" : "r","metadata":{"run_event":"x"}}`,
	} {
		f.Add([]byte(payload))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		for _, category := range []status.Category{"engine", "workflow"} {
			var valid ingest.Status
			target := &ingest.Target{Conversation: "c", Category: category}
			refusal := valid.SetPayload(&ingest.Published{Target: target, Data: payload}, time.Now())
			if refusal == nil && valid.NamesRun() && !ingest.MayNameRun(payload) {
				t.Errorf("missed %s in %s", payload, category)
			}
		}
	})
}

func TestOrdinaryStatusIsNotTakenForRun(t *testing.T) {
	t.Parallel()
	for _, payload := range []string{
		``,
		`{"text":"a dry run"}`,
		`{"text":"a","runs":2,"rerun":true}`,
		`{"text":"caf\u00e9 \u003c \u0080"}`,
		`{"text":"a","run`,
		`{"text":"\u00`,
	} {
		if ingest.MayNameRun([]byte(payload)) {
			t.Errorf("%s is taken for a run's status", payload)
		}
	}
}
