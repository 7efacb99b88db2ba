//go:build integration

package runs_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/runs/liveness"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const longTextBytes = 20 * 40_000

// fillInbox leaves a run in each of some conversations, and returns them with their previews' ends.
func (s *server) fillInbox() (inbox []status.ConversationID, want []string) {
	add := func(preview, last string, deltas ...string) {
		s.c = status.ConversationID(fmt.Sprint("c", len(inbox)))
		inbox, want = append(inbox, s.c), append(want, preview)
		s.do("", nil, `{"op":"start","run":"r","title":"Report"}`)
		for i, text := range deltas {
			s.append(nil, "r", "a", fmt.Sprint(i), text)
		}
		s.do("", nil, `{"run":"r",%s}`, last)
	}
	const end, ask = `"op":"end","state":"completed"`, `"op":"ask","question":"q","text":"Go?"`
	long := slices.Repeat([]string{strings.Repeat("word ", 8000)}, 20)
	add("Report", end)
	add("It is Paris.", end, "It is", " Paris.")
	add("word done", end, append(long, "done")...)
	add("word ready", ask, append(long, "ready")...)
	add("Report", end, append([]string{`{"data":"`}, long...)...)
	testkit.Must(s.t, s.RollOver())
	return inbox, want
}

func (s *server) hasPreviews(inbox []status.ConversationID, want []string) bool {
	all, err := s.Summaries(s.t.Context(), inbox, true)
	testkit.Must(s.t, err)
	for i, summary := range all {
		if !strings.HasSuffix(summary.Preview, want[i]) {
			return false
		}
	}
	return true
}

func TestInboxAfterRestartReadsNothing(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	inbox, want := s.fillInbox()
	s.restart()
	s.Elapse(2 * time.Minute)
	before := s.state.Stats().InBytes
	if !s.hasPreviews(inbox, want) {
		t.Error("the first summaries lack previews")
	}
	_, statusErr := s.Do(t.Context(), "", runs.Sender{Role: runs.RoleOperator}, []byte(`{"op":"list"}`))
	s.check("the list of all runs", statusErr, nil)
	if read := s.state.Stats().InBytes - before; read > 10_000 {
		t.Errorf("%d bytes were read from RUNS", read)
	}
}

// changes records the calls of Nodes.Changed.
type changes struct{ sync.Map }

func (*changes) Delays(context.Context, []liveness.Worker) (liveness.Report, bool) {
	return liveness.Report{}, true
}

func (c *changes) Changed(ids []status.ConversationID) {
	for _, id := range ids {
		c.Store(id, true)
	}
}

func TestPreviewsOfOlderReleasesAreReadInBackground(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	inbox, want := s.fillInbox()
	s.Crash()
	for _, c := range inbox {
		var record map[string]json.RawMessage
		subject := "run." + string(c) + ".r.state"
		testkit.Must(t, scan(t.Context(), s.state, "RUNS", subject, func(_ uint64, _ nats.Header, data []byte) bool { return json.Unmarshal(data, &record) == nil }))
		delete(record, "preview")
		data, _ := json.Marshal(record)
		_, err := s.state.RequestMsg(&nats.Msg{Subject: subject, Data: data, Header: nats.Header{"Nats-Rollup": {"sub"}}}, testkit.WaitLimit)
		testkit.Must(t, err)
	}
	var announced changes
	s.deps.Nodes = &announced
	s.restart()
	testkit.Eventually(t, "the term is announced", s.Announced)

	before, resume := s.state.Stats().InBytes, s.HoldTextReads()
	early := s.hasPreviews(inbox, want) // returns although no text can be read
	resume()
	if early {
		t.Error("the records have previews")
	}
	testkit.Eventually(t, "the previews are announced", func() bool {
		return !slices.ContainsFunc(inbox[1:], func(c status.ConversationID) bool { _, ok := announced.Load(c); return !ok })
	})
	if !s.hasPreviews(inbox, want) {
		t.Error("the summaries lack previews")
	}
	if read := s.state.Stats().InBytes - before; read > longTextBytes {
		t.Errorf("%d bytes were read for three texts of %d bytes each", read, longTextBytes)
	}
}
