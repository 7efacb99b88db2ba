package kv_test

import (
	"context"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/nats-io/nats.go"
	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startEngine starts the server in a temporary directory on a free port.
func startEngine(t testing.TB) *engine.Engine {
	t.Helper()
	opts := enginetest.Options(t)
	opts.Config = withSuperuser(t)
	return enginetest.Start(t, opts)
}

// withSuperuser returns the default nats.conf with full permissions in the bucket's account for
// a component that these tests do not use. Tests use that user to inject faults.
func withSuperuser(t testing.TB) []byte {
	t.Helper()
	config := string(statuswire.DefaultNATSConfig())
	head, tail, ok := strings.Cut(config, "{ nkey: $MARKS_KEY, permissions: {\n")
	_, tail, ends := strings.Cut(tail, "\n\n")
	if !ok || !ends {
		t.Fatal("nats.conf has no user $MARKS_KEY, or nothing follows it")
	}
	return []byte(head + `{ nkey: $MARKS_KEY, permissions: { publish: { allow: [">"] }, subscribe: { allow: [">"] } } }` + "\n\n" + tail)
}

func superuser(t testing.TB, e *engine.Engine) *nats.Conn {
	t.Helper()
	return connect(t, e, natsconf.ComponentCheckpoints)
}

func connect(t testing.TB, e *engine.Engine, part natsconf.Component) *nats.Conn {
	t.Helper()
	nc, err := e.Connect(part)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

func startDirectory(t testing.TB, e *engine.Engine, opts kv.Options) *kv.Directory {
	t.Helper()
	d := kv.New(connect(t, e, natsconf.ComponentDirectory), opts)
	if err := d.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return d
}
