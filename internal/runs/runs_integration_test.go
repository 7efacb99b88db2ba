//go:build integration

package runs_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestReloadWaitsForStatusesInFlight(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	for i := range 3000 {
		s.check("a delta", s.submit("engine", delta("r", "a", strconv.Itoa(i), strconv.Itoa(i)), ""), nil)
	}
	s.Reload()
	// On a busy machine, storing and replaying the deltas takes longer than a request waits.
	testkit.Eventually(t, "the runs are recovered", s.Recovered)
	var want strings.Builder
	got := s.get("r")
	for _, m := range s.stored("r")[1:] {
		want.WriteString(m.Text)
	}
	if got.Parts["a"] != want.String() || !strings.HasSuffix(want.String(), "2999") {
		t.Errorf("the text has %d bytes, and the stream %d", len(got.Parts["a"]), want.Len())
	}
}

func TestShortRetentionLosesNoAcknowledgedDelta(t *testing.T) {
	s := newServer(t, streams.Retention{MaxPerSubject: 1}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	want := ""
	for i := range 300 {
		s.append(nil, "r", "a", strconv.Itoa(i), "word ")
		want += "word "
		if i%100 == 99 {
			s.restart()
		}
	}
	data, _ := s.try("alice", `{"op":"get","run":"r"}`)
	if got := s.get("r").Parts["a"]; got != want || len(data) > len(want)+1000 {
		t.Errorf("%d bytes of text in a reply of %d, want %d", len(got), len(data), len(want))
	}
}

func TestStreamingRunSnapshotsMatchUpToSeq(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	var snapshots []status.Run
	for i := range 1500 {
		s.check("a delta", s.submit("engine", delta("r", "a", strconv.Itoa(i), fmt.Sprintf("%200d", i)), ""), nil)
		if i%100 == 0 {
			done := make(chan struct{})
			go func() { // overlaps the snapshot
				defer close(done)
				for j := range 20 {
					s.submit("engine", delta("r", "a", fmt.Sprint(i, "-", j), "x"), "")
				}
			}()
			snapshots = append(snapshots, s.get("r"))
			<-done
		}
	}
	all := s.stored("r")
	for _, got := range snapshots {
		var want strings.Builder
		for _, m := range all[1:] {
			if m.seq <= got.UpToSeq {
				want.WriteString(m.Text)
			}
		}
		if got.Parts["a"] != want.String() {
			t.Errorf("up to %d: %d bytes, want %d", got.UpToSeq, len(got.Parts["a"]), want.Len())
		}
	}
}

func TestEndedRunsExpireWithRetention(t *testing.T) {
	s := newServer(t, streams.Retention{MaxAge: time.Second}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"open"}`)
	s.append(nil, "open", "a", "1", "kept")
	s.complete("r", "old")
	testkit.Eventually(s.t, "the run expires", func() bool { return s.countRunsMessages() == 2 })
	s.do("", status.ErrRunNotFound, `{"op":"get","run":"r"}`)
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.append(nil, "r", "a", "1", "new")
	s.restart()
	if again, open := s.get("r").Parts["a"], s.get("open").Parts["a"]; again != "new" || open != "kept" {
		t.Errorf("texts %q and %q", again, open)
	}
}
