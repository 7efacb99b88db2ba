package e2e

import (
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// connectAs connects over TCP with a key from the data directory, such as "service" or
// "operator".
func connectAs(t testing.TB, s *statuswire, name string, opts ...nats.Option) *nats.Conn {
	t.Helper()
	key, err := nats.NkeyOptionFromSeed(filepath.Join(s.DataDir, "keys", name+".nk"))
	if err != nil {
		t.Fatal(err)
	}
	nc, err := nats.Connect(s.NATS, append([]nats.Option{key, nats.CustomInboxPrefix(inboxPrefix(name)), nats.MaxReconnects(0), nats.Timeout(testkit.WaitLimit)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// longJetStreamTimeout replaces the client's default timeout of 5 s.
var longJetStreamTimeout = jetstream.WithDefaultTimeout(testkit.WaitLimit)

// inboxPrefix returns the inbox prefix that a built-in key may subscribe to.
func inboxPrefix(key string) string {
	switch key {
	case "operator":
		return status.InboxOperator
	case "system":
		return status.InboxSystem
	}
	return nats.InboxPrefix[:len(nats.InboxPrefix)-1]
}
