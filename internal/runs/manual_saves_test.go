package runs_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestManualSavesReplaceTheTimedRollover(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	testkit.Must(t, s.Stop(t.Context()))
	ctx, saves := runs.WithManualSaves(t.Context())
	s.Service = runs.New(s.deps, s.opts)
	testkit.Must(t, s.Start(ctx))
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.append(nil, "r", "a", "1", "x")

	if s.StartsDueRollover() {
		t.Fatal("a tick has started a rollover")
	}

	testkit.Must(t, saves.Save())
	entries := s.count("run.*.*.journal")
	chunks := s.count("run.c.r.text")
	watermarks := s.count(watermarkSubject)
	if entries != 0 || chunks != 1 || watermarks != 1 {
		t.Errorf("after Save: %d journal messages, %d chunks and %d watermarks, want 0, 1 and 1", entries, chunks, watermarks)
	}
}
