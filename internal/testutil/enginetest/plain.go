package enginetest

import (
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// ConnectWithoutStream connects to a new nats-server that has no JetStream, so that the test gives
// the replies of a stream itself.
func ConnectWithoutStream(t testing.TB) *nats.Conn {
	t.Helper()
	s, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, NoLog: true})
	testkit.Must(t, err)
	s.Start()
	t.Cleanup(s.Shutdown)
	nc, err := nats.Connect("", nats.InProcessServer(s), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	return nc
}
