package revocation_test

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/status"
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
	return enginetest.Connect(t, e, natsconf.ComponentRevocations)
}

// startList starts a list on its own connection, like a separate node.
func startList(t testing.TB, e *engine.Engine, onChange func(status.UserID)) *revocation.List {
	t.Helper()
	l := revocation.New(connect(t, e), revocation.Options{})
	if onChange != nil {
		l.OnChange(onChange)
	}
	if err := l.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, l.Stop) })
	return l
}

func mustRevoke(t testing.TB, l *revocation.List, e revocation.Entry) revocation.Entry {
	t.Helper()
	e.By = "operator"
	stored, err := l.Take(t.Context(), e)
	if err != nil {
		t.Fatal(err)
	}
	return stored
}
