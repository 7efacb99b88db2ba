package keyring_test

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startEngine starts the server in dir.
func startEngine(t testing.TB, dir string) *engine.Engine {
	t.Helper()
	return enginetest.Start(t, enginetest.OptionsIn(t, dir))
}

func stop(t testing.TB, stop func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := stop(ctx); err != nil {
		t.Error(err)
	}
}

func connect(t testing.TB, e *engine.Engine) *nats.Conn {
	t.Helper()
	return enginetest.Connect(t, e, natsconf.ComponentKeys)
}

// startRing starts a ring on its own connection, like a separate node.
func startRing(t testing.TB, e *engine.Engine, onChange func()) *keyring.Ring {
	t.Helper()
	r := keyring.New(connect(t, e), keyring.Options{})
	if onChange != nil {
		r.OnChange(onChange)
	}
	if err := r.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, r.Stop) })
	return r
}

// newPublicKey generates a public user key.
func newPublicKey(t testing.TB) string {
	t.Helper()
	kp, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	p, err := kp.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	return p
}
