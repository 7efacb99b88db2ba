package runs_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/runstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// tableServer implements runstest.Server.
type tableServer struct{ *server }

func (s tableServer) Do(user status.UserID, body []byte) (run status.Run, err error) {
	data, refusal := s.try(user, string(body))
	if refusal != nil {
		return run, refusal
	}
	err = json.Unmarshal(data, &run)
	return run, err
}

func (s tableServer) TimeOut(run string) status.Run { return s.timeOut(run) }

func (s tableServer) Events(run string) (kinds []string) {
	for _, m := range s.stored(run) {
		kinds = append(kinds, m.Metadata.Event)
	}
	return kinds
}

func (s *server) timeOut(run string) status.Run {
	testkit.Eventually(s.t, run+" times out", func() bool {
		s.ShortenQueueTimeout(s.c, run)
		s.Elapse(time.Hour)
		return s.get(run).State.Ended()
	})
	return s.get(run)
}

func TestTransitions(t *testing.T) {
	runstest.Run(t, tableServer{newServer(t, streams.Retention{}, runs.Options{})})
}
