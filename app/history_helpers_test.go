package app_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/status"
)

func connectAs(t *testing.T, url string, login nats.Option, opts ...nats.Option) *nats.Conn {
	t.Helper()
	nc, err := nats.Connect(url, append(opts, login, nats.NoReconnect(), nats.Timeout(time.Minute))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// connectOperator connects with the operator's key, as the CLI's context does.
func connectOperator(t *testing.T, a *app.App, dir string) *nats.Conn {
	t.Helper()
	key, err := nats.NkeyOptionFromSeed(keys.OperatorFile(dir))
	if err != nil {
		t.Fatal(err)
	}
	return connectAs(t, a.Endpoints().NATS, key, nats.CustomInboxPrefix(status.InboxOperator))
}
