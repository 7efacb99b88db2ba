package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// dialOperator connects over TCP with the operator's key and inbox prefix.
func dialOperator(t testing.TB, e *engine.Engine) *nats.Conn {
	t.Helper()
	return enginetest.Dial(t, e, e.KeyOf("OPERATOR_KEY"), nats.CustomInboxPrefix(status.InboxOperator))
}

func TestAllComponentsConnectWithCalloutEnabled(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	for _, component := range natsconf.Components() {
		if err := enginetest.Connect(t, e, component).FlushTimeout(testkit.WaitLimit); err != nil {
			t.Errorf("%s: %v", component, err)
		}
	}
}

// ingest publishes as the broadcaster does.
func ingest(t *testing.T, nc *nats.Conn, timeout time.Duration, data string) error {
	t.Helper()
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	_, err = js.Publish(ctx, "ingest.c1.engine", []byte(data), jetstream.WithRetryAttempts(0))
	return err
}
