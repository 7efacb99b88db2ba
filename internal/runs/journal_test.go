package runs_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// dropHistory empties STATUS, as retention.max_age does.
func (s *server) dropHistory() {
	nc := s.connect(natsconf.ComponentAdmin)
	defer nc.Close()
	m, err := nc.Request("$JS.API.STREAM.PURGE.STATUS", nil, testkit.WaitLimit)
	testkit.Must(s.t, err)
	if !strings.Contains(string(m.Data), `"success":true`) {
		s.t.Fatalf("purge: %s", m.Data)
	}
}

// storeDirectly stores a status without going through the run service, as another node would.
func (s *server) storeDirectly(payload string, header nats.Header) {
	_, err := s.client.RequestMsg(&nats.Msg{Subject: status.IngestSubject(s.c, "engine"), Data: []byte(payload), Header: header}, testkit.WaitLimit)
	testkit.Must(s.t, err)
}

func (s *server) wantFailed(id, text, reason string) {
	s.t.Helper()
	s.do("", status.ErrRunEnded, `{"op":"end","run":%q,"state":"completed"}`, id)
	if got := s.get(id); got.State != status.RunFailed || got.Parts["a"] != text || !strings.Contains(string(got.Error), reason) {
		s.t.Errorf("the run is %s with the text %q and the error %s", got.State, got.Parts["a"], got.Error)
	}
}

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
			s.PostponeCheckpoints()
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

func TestCheckpointEmptiesJournal(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	for chunks := range 2 {
		s.append(nil, "r", "a", strconv.Itoa(chunks), "x")
		testkit.Eventually(t, "the journal is empty", func() bool { return s.count("run.*.*.journal") == 0 })
		if n := s.count("run.c.r.text"); n != chunks+1 {
			t.Errorf("%d chunks after %d checkpoints", n, chunks+1)
		}
	}
}

//test:norace
func TestDeltasOfManyRunsAreJournaledInBoundedMessages(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	const n = 40
	text, acks := strings.Repeat("\x01", 10_000), s.inbox() // 60 kB as JSON
	for i := range n {
		s.do("", nil, `{"op":"start","run":"r%d"}`, i)
	}
	s.PostponeCheckpoints()
	resume := s.HoldJournal()
	for i := range n {
		s.check("a delta", s.submit("engine", delta("r"+strconv.Itoa(i), "a", "1", text), acks.Subject), nil)
	}
	s.check("a plain status", s.publish("engine", `{"text":"plain"}`), nil)
	early, _, _ := acks.Pending()
	resume()
	if early > 0 {
		t.Fatalf("%d deltas were acknowledged before the journal had them", early)
	}
	for range n {
		m, err := acks.NextMsg(testkit.WaitLimit)
		testkit.Must(t, err)
		s.check("an acknowledgement", status.ErrorOf(m.Data), nil)
	}
	s.Crash()
	s.dropHistory()
	s.restart()
	for i := range n {
		if got := s.get("r" + strconv.Itoa(i)).Parts["a"]; got != text {
			t.Errorf("run %d has %d bytes", i, len(got))
		}
	}
}

func TestRunWithTextGapFails(t *testing.T) {
	start := func(t *testing.T) *server {
		s := newServer(t, streams.Retention{MaxPerSubject: 2}, runs.Options{TextBytes: 20})
		s.PostponeCheckpoints()
		s.do("", nil, `{"op":"start","run":"r"}`)
		s.append(nil, "r", "a", "1", "Do ")
		testkit.Must(t, s.Checkpoint())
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
