package runs_test

import (
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/natsconf"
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
