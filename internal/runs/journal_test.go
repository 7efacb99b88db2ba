//go:build integration

package runs_test

import (
	"strconv"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestAcknowledgedDeltaSurvivesRetentionDuringOutage(t *testing.T) {
	for name, displace := range map[string]func(*server){
		"max_age": (*server).dropHistory,
		"max_per_subject": func(s *server) {
			for range 10_000 {
				testkit.Must(s.t, s.client.Publish("ingest.c.engine", []byte(`{"text":"plain"}`)))
			}
			s.storeDirectly(`{"text":"plain"}`, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, streams.Retention{}, runs.Options{})
			s.PostponeRollovers()
			s.do("", nil, `{"op":"start","run":"r"}`)
			s.append(nil, "r", "a", "1", "Do ")
			s.get("r") // the first delta is now in a chunk too
			s.append(nil, "r", "a", "2", "NOT ")
			s.Crash()
			displace(s)
			s.restart()
			s.restart()
			s.append(nil, "r", "a", "2", "NOT ")
			s.append(nil, "r", "a", "3", "delete")
			s.do("", nil, `{"op":"end","run":"r","state":"completed"}`)
			if got := s.get("r").Parts["a"]; got != "Do NOT delete" {
				t.Errorf("the text is %q", got)
			}
		})
	}
}

func TestRolloverEmptiesJournal(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	for chunks := range 2 {
		s.append(nil, "r", "a", strconv.Itoa(chunks), "x")
		testkit.Eventually(t, "the journal is empty", func() bool { return s.count("run.*.*.journal") == 0 })
		if n := s.count("run.c.r.text"); n != chunks+1 {
			t.Errorf("%d chunks after %d rollovers", n, chunks+1)
		}
	}
}

func TestRunWithTextGapFails(t *testing.T) {
	start := func(t *testing.T) *server {
		s := newServer(t, streams.Retention{MaxPerSubject: 2}, runs.Options{TextBytes: 20})
		s.PostponeRollovers()
		s.do("", nil, `{"op":"start","run":"r"}`)
		s.append(nil, "r", "a", "1", "Do ")
		testkit.Must(t, s.RollOver())
		return s
	}
	t.Run("retention removed the first of the deltas in flight", func(t *testing.T) {
		s := start(t)
		s.Crash()
		for _, text := range []string{"NOT ", "delete ", "it"} {
			s.storeDirectly(`{"category":"engine","run":"r","append":"a","text":"`+text+`"}`, nats.Header{status.HeaderRun: {status.RunHeaderDelta}})
		}
		s.restart()
		s.wantFailed("r", "Do ", "retention")
	})
	t.Run("a chunk is missing", func(t *testing.T) {
		s := start(t)
		s.append(nil, "r", "a", "2", "NOT ")
		s.Crash()
		s.dropHistory()
		testkit.Must(t, purge(t.Context(), s.state, "run.c.r.text"))
		s.restart()
		s.wantFailed("r", "", "missing")
	})
	t.Run("a delta without a reply subject is rejected", func(t *testing.T) {
		s := start(t)
		s.check("a long delta", s.submit("engine", delta("r", "a", "2", "under no circumstances "), ""), status.ErrRunLimit)
		s.append(status.ErrRunEnded, "r", "a", "3", "delete")
		s.wantFailed("r", "Do ", "runs.text")
	})
}
