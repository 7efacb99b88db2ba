package journal

import (
	"context"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestBarrierAcceptsLateReply(t *testing.T) {
	t.Parallel()
	nc := enginetest.Connect(t, enginetest.StartAll(t, []engine.Options{enginetest.Options(t)})[0], natsconf.ComponentBroadcaster)
	var first *nats.Msg
	stream, err := nc.Subscribe(nc.NewInbox(), func(m *nats.Msg) {
		if first == nil {
			first = m
			return
		}
		_ = first.Respond([]byte(`{"error":{"code":400,"description":"wrong last sequence: 7"}}`))
	})
	testkit.Must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	if got, err := barrier(ctx, nc, stream.Subject); err != nil || got != 7 {
		t.Errorf("got %d, %v", got, err)
	}
}
