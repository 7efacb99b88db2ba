package runs_test

import (
	"slices"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// wantDeltas checks what STATUS has delivered for the run r, and its text.
func (s *server) wantDeltas(want string) {
	s.t.Helper()
	delivered := ""
	for _, m := range s.stored("r") {
		if m.Append != "" {
			delivered += m.Text
		}
	}
	if text := s.get("r").Parts["a"]; text != want || delivered != want {
		s.t.Errorf("the run has %q and STATUS has %q, want %q", text, delivered, want)
	}
}

func TestLibraryDeltaIsStoredOnceAcrossCrash(t *testing.T) {
	for name, storeBeforeCrash := range map[string]func(s *server, id string){
		"nowhere": func(*server, string) {},
		"on its way": func(s *server, id string) {
			s.check("delta", s.submit("engine", delta("r", "a", id, "B"), s.inbox().Subject), nil)
		},
		"in the journal": func(s *server, id string) { s.append(nil, "r", "a", id, "B") },
		"in a chunk": func(s *server, id string) {
			s.append(nil, "r", "a", id, "B")
			testkit.Must(s.t, s.RollOver())
		},
		"only in STATUS": func(s *server, id string) {
			s.FailWrites()
			s.append(status.ErrUnavailable, "r", "a", id, "B")
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, streams.Retention{}, runs.Options{})
			s.do("", nil, `{"op":"start","run":"r"}`)
			s.PostponeRollovers()
			var writer runop.DeltaIDs
			s.append(nil, "r", "a", writer.Next(), "A")
			id := writer.Next()
			storeBeforeCrash(s, id)
			for range 2 {
				s.Crash()
				s.restart()
				s.append(nil, "r", "a", id, "B")
			}
			s.append(nil, "r", "a", writer.Next(), "C")
			s.wantDeltas("ABC")
		})
	}
}

func TestOverlappingAndLateTriesOfLibraryDeltaAreNotStored(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	var writer runop.DeltaIDs
	id := writer.Next()
	batch := s.NewBatch(ingest.AnyOrder)
	for _, want := range []*status.Error{nil, status.ErrUnavailable} {
		refusal := batch.Submit(s.message("engine", delta("r", "a", id, "A"), s.inbox().Subject)).Refusal()
		if refusal != nil { // without one, it has already been stored and is a duplicate
			s.check("a try", refusal, want)
		}
	}
	batch.Flush()
	s.append(nil, "r", "a", writer.Next(), "B")
	s.append(status.ErrRunIDReused, "r", "a", id, "A")
	s.wantDeltas("AB")
}

func TestOnlyApplicationIDsReachJetStream(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.append(nil, "r", "a", new(runop.DeltaIDs).Next(), "A")
	s.append(nil, "r", "a", "own", "B")
	var ids []string
	testkit.Must(t, scan(t.Context(), s.client, "STATUS", "status.c.engine", func(_ uint64, h nats.Header, _ []byte) bool {
		ids = append(ids, h.Get(status.HeaderMsgID))
		return true
	}))
	if want := []string{"", s.ScopedID("c", "r", "own")}; !slices.Equal(ids, want) {
		t.Errorf("got the ids %q, want %q", ids, want)
	}
}
