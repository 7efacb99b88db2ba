//go:build bulk

package runs_test

import (
	"encoding/json"
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/runstest"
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

func TestTransitions(t *testing.T) {
	runstest.Run(t, tableServer{newServer(t, streams.Retention{}, runs.Options{})})
}
