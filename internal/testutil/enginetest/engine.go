// Package enginetest starts embedded NATS servers and clusters for tests.
package enginetest

import (
	"context"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Options returns the options for a standalone engine in a temporary directory. Its port stays
// free during a restart.
func Options(t testing.TB) engine.Options {
	t.Helper()
	return OptionsIn(t, t.TempDir())
}

// OptionsIn is like Options, but uses dir, which may hold an earlier engine's data.
func OptionsIn(t testing.TB, dir string) engine.Options {
	t.Helper()
	set, err := keys.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	return engine.Options{Listen: addresstest.Free(t), StoreDir: dir, Keys: set}
}

// Start starts a server that is stopped when the test ends.
func Start(t testing.TB, opts engine.Options) *engine.Engine {
	t.Helper()
	e, err := engine.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { Stop(t, e) })
	return e
}

// Stop stops the server before the test ends.
func Stop(t testing.TB, e *engine.Engine) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
	defer cancel()
	if err := e.Stop(ctx); err != nil {
		t.Error(err)
	}
}

// Connect opens an internal component's connection, which is closed when the test ends.
func Connect(t testing.TB, e *engine.Engine, part natsconf.Component, opts ...nats.Option) *nats.Conn {
	t.Helper()
	nc, err := e.Connect(part, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// Dial connects over TCP with the given key, as a service does. The connection is closed when
// the test ends.
func Dial(t testing.TB, e *engine.Engine, kp nkeys.KeyPair, opts ...nats.Option) *nats.Conn {
	t.Helper()
	public, err := kp.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	nc, err := nats.Connect(e.ClientURL(), append([]nats.Option{nats.Timeout(testkit.WaitLimit), nats.Nkey(public, kp.Sign)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}
