package loadtest

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestReconnectIgnoresLiveStatusAheadOfHistory(t *testing.T) {
	srv, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true})
	testkit.Must(t, err)
	srv.Start()
	defer srv.Shutdown()
	target := Target{Users: []User{{ID: "alice"}}, Dial: []nats.Option{nats.InProcessServer(srv)}}
	l := newLoad(target, Options{Scenario: Reconnect, Sockets: 1, Prefix: "c"})
	s, c := l.sockets[0], l.conversations[0]
	c.sent = 3
	testkit.Must(t, s.open(true))
	defer s.close()

	numbered := func(n int) []byte { return fmt.Appendf(nil, `{"metadata":{"number":%d}}`, n) }
	_, err = s.nc.Subscribe(status.EdgeSubject(c.ID, status.EdgeHistory), func(m *nats.Msg) {
		for _, reply := range [][]byte{numbered(1), numbered(2), numbered(3), nil} {
			_ = m.Respond(reply) // a failed reply makes readHistory fail
		}
	})
	testkit.Must(t, err)
	testkit.Must(t, s.nc.Publish(status.Subject(c.ID, category), numbered(3)))
	testkit.Must(t, s.nc.FlushTimeout(testkit.WaitLimit))
	handled := make(chan struct{})
	testkit.Must(t, s.nc.Barrier(func() { close(handled) }))
	<-handled

	testkit.Must(t, s.readHistory())
	if lost, duplicates := s.missing(), l.duplicates.Load(); lost != 0 || duplicates != 0 {
		t.Errorf("%d lost, %d duplicates", lost, duplicates)
	}
}
