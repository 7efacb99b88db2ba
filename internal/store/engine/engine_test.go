package engine_test

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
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
		if err := enginetest.Connect(t, e, component).Flush(); err != nil {
			t.Errorf("%s: %v", component, err)
		}
	}
}
