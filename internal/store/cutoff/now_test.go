package cutoff_test

import (
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestCutoffIgnoresFollowersDuringElection(t *testing.T) {
	t.Parallel()
	s, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, NoSystemAccount: true})
	testkit.Must(t, err)
	s.Start()
	defer s.Shutdown()
	nc, err := nats.Connect("", nats.InProcessServer(s), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	defer nc.Close()

	replies := []string{
		`{"state":{"last_seq":5},"cluster":{"replicas":[{"name":"n1"},{"name":"n2"},{"name":"n3"}]}}`,
		`{"state":{"last_seq":5},"cluster":{"leader":"n3","replicas":[{"name":"n1"},{"name":"n3"}]}}`,
		`{"state":{"last_seq":9},"cluster":{"leader":"n3","leader_since":"2027-01-01T00:00:00Z","replicas":[{"name":"n1"},{"name":"n2"}]}}`,
	}
	requests := map[string]int{}
	_, err = nc.Subscribe("$JS.API.STREAM.INFO.*", func(m *nats.Msg) {
		reply := replies[min(requests[m.Subject], len(replies)-1)]
		requests[m.Subject]++
		_ = m.Respond([]byte(reply))
	})
	testkit.Must(t, err)

	got, err := cutoff.Conns{Statuses: nc, Runs: nc}.Now(t.Context())
	if err != nil || got.Statuses != 9 || got.Runs != 9 {
		t.Errorf("got %+v, %v", got, err)
	}
}
